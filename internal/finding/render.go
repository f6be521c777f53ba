package finding

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"weir/internal/words"
)

// A template is a sentence with placeholders:
//
//	{x}          the evidence x, or name, machine, client, clients, quote or kind of the finding
//	{s}          the ending of a verb whose subject is {clients}
//	{x:%.3g}     a number in this format; without one it is whole
//	{x:round}    a count with this noun
//	[; {x}]      a part that is left out if a placeholder in it is empty
//
// If a rule has the phrase "x=VALUE", that template stands for the value. Values are never expanded.
var (
	partPattern        = regexp.MustCompile(`\[[^]]*]|\{[^}]*}`)
	placeholderPattern = regexp.MustCompile(`\{[^}]*}`)
)

// String returns the finding's sentence.
func (f Finding) String() string {
	rule := f.Kind.findRule()
	switch {
	case f.Text != "":
		return f.Text
	case f.Quote == "" && rule.unquoted != "":
		return f.expandTemplate(rule.unquoted)
	}
	return f.expandTemplate(rule.text)
}

// WithText returns f with its sentence, for readers that have no renderer.
func (f Finding) WithText() Finding {
	f.Text = f.String()
	return f
}

func (f Finding) expandTemplate(template string) string {
	return partPattern.ReplaceAllStringFunc(template, func(part string) string {
		if part[0] == '{' {
			return f.formatPlaceholder(part)
		}
		part = part[1 : len(part)-1]
		for _, placeholder := range placeholderPattern.FindAllString(part, -1) {
			if f.formatPlaceholder(placeholder) == "" {
				return ""
			}
		}
		return f.expandTemplate(part)
	})
}

func (f Finding) formatPlaceholder(placeholder string) string {
	name, format, _ := strings.Cut(placeholder[1:len(placeholder)-1], ":")
	switch value := f.findValue(name).(type) {
	case string:
		if phrase, exists := f.Kind.findRule().phrases[name+"="+value]; exists {
			return f.expandTemplate(phrase)
		}
		return value
	case float64:
		if format != "" && format[0] != '%' {
			return words.Count(int(value), format)
		}
		return fmt.Sprintf(cmp.Or(format, "%.0f"), value)
	}
	return ""
}

func (f Finding) findValue(name string) any {
	switch s := f.Subject; {
	case name == "name":
		return s.Name
	case name == "machine":
		return s.Machine
	case name == "quote":
		return f.Quote
	case name == "kind" && f.Kind != TrainerWarning:
		return strings.TrimPrefix(string(f.Kind), trainerKindPrefix)
	case name == "client" && len(s.Clients) > 0:
		return float64(s.Clients[0])
	case name == "s" && len(s.Clients) == 1:
		return "s"
	case name == "clients" && len(s.Clients) > 0:
		return nameClients(s.Clients, len(s.Clients)+s.MoreClients)
	}
	return f.Evidence[name]
}

// MaxListedClients is the number of clients that a sentence names. It counts the others.
const MaxListedClients = 5

// ListClients returns a phrase such as "client 3" or "clients 0, 1".
func ListClients(clients []uint32) string { return nameClients(clients, len(clients)) }

func nameClients(first []uint32, count int) string {
	if count == 1 {
		return fmt.Sprint("client ", first[0])
	}
	return "clients " + ListNumbers(first[:min(len(first), MaxListedClients)], count)
}

// ListNumbers lists the first of count numbers, and says how many more there are.
func ListNumbers(first []uint32, count int) string {
	names := make([]string, len(first))
	for i, number := range first {
		names[i] = fmt.Sprint(number)
	}
	if more := count - len(first); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), more)
	}
	return strings.Join(names, ", ")
}
