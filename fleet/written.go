package fleet

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
)

// MarshalYAML writes the machines as readable YAML, with one line per client.
func (m *Machines) MarshalYAML() ([]byte, error) {
	b := m.appendHeader(nil)
	for i := range m.Clients {
		b = m.Clients[i].appendLine(b)
	}
	return b, nil
}

// Digest returns a hash of the machines' YAML encoding, so equal machines have equal digests.
func (m *Machines) Digest() string {
	sum := sha256.New()
	line := m.appendHeader(nil)
	for i := range m.Clients {
		sum.Write(line)
		line = m.Clients[i].appendLine(line[:0])
	}
	sum.Write(line)
	return hex.EncodeToString(sum.Sum(nil)[:16])
}

func (m *Machines) appendHeader(b []byte) []byte {
	b = fmt.Appendf(b, "seed: %d\n", m.Seed)
	if m.Nodes != (NodeLinks{}) {
		b = fmt.Appendf(b, "nodes: {count: %d, link: %v}\n", m.Nodes.Count, m.Nodes.Link)
	}
	if len(m.Workers) > 0 {
		b = append(b, "workers:\n"...)
	}
	for _, w := range m.Workers {
		b = fmt.Appendf(b, "- {name: %+q, up: %v, down: %v}\n", w.Name, w.Up, w.Down)
	}
	return append(b, "machines:\n"...)
}

// appendLine appends the machine as one line of YAML, omitting keys whose value is 0.
func (m *Machine) appendLine(b []byte) []byte {
	b = append(b, "- {"...)
	if m.Worker != "" {
		b = fmt.Appendf(b, "worker: %+q, ", m.Worker)
	}
	if m.Cycle != 0 {
		b = append(appendNumber(append(b, "cycle: "...), m.Cycle), ", "...)
	}
	if m.Samples != 0 {
		b = fmt.Appendf(b, "samples: %d, ", m.Samples)
	}
	if m.Up != 0 {
		b = fmt.Appendf(b, "up: %v, ", m.Up)
	}
	if m.Down != 0 {
		b = fmt.Appendf(b, "down: %v, ", m.Down)
	}
	b = append(b, "rounds: ["...)
	for i, t := range m.Rounds {
		parts := t[:]
		if t[logDelayIndex] == 0 { // omit a zero fifth value, to keep the digests of files from builds that had only four
			parts = t[:logDelayIndex]
		}
		b = appendList(b, i, parts)
	}
	b = append(b, ']')
	if m.Unfinished != 0 {
		b = appendNumber(append(b, ", unfinished: "...), m.Unfinished)
	}
	if len(m.Outages) > 0 {
		b = append(b, ", outages: ["...)
		for i, o := range m.Outages {
			b = appendList(b, i, o[:])
		}
		b = append(b, ']')
	}
	return append(b, "}\n"...)
}

// appendList appends element i of a list of lists.
func appendList(b []byte, i int, numbers []float64) []byte {
	if i > 0 {
		b = append(b, ", "...)
	}
	b = append(b, '[')
	for i, v := range numbers {
		if i > 0 {
			b = append(b, ", "...)
		}
		b = appendNumber(b, v)
	}
	return append(b, ']')
}

// appendNumber appends v as a YAML float, which always has a decimal point or an exponent.
func appendNumber(b []byte, v float64) []byte {
	from := len(b)
	b = strconv.AppendFloat(b, v, 'g', -1, 64)
	if !bytes.ContainsAny(b[from:], ".eIN") {
		b = append(b, ".0"...)
	}
	return b
}

// ParseWritten is a fast parser for exactly the output of MarshalYAML, optionally preceded by
// comment lines. It needs little memory beyond the result, even for files of many megabytes. It
// returns false for any other text, which may still be valid hand-written YAML.
func ParseWritten(text []byte) (*Machines, bool) {
	c := &parser{input: text}
	for c.consume("#") {
		c.skipLine()
	}
	m := &Machines{}
	if !c.consume("seed: ") {
		return nil, false
	}
	seed, err := strconv.ParseUint(string(c.readUntil("\n")), 10, 64)
	if m.Seed = seed; err != nil || !c.consume("\n") || !c.parseLinks(m) || !c.consume("machines:\n") {
		return nil, false
	}
	m.Clients = make([]Machine, 0, bytes.Count(c.input, []byte("\n")))
	for len(c.input) > 0 {
		machine := Machine{}
		if !c.parseMachine(&machine) {
			return nil, false
		}
		m.Clients = append(m.Clients, machine)
	}
	return m, true
}

// parser holds the input that ParseWritten has not consumed yet.
type parser struct{ input []byte }

// consume skips prefix if the input starts with it, and reports whether it did.
func (c *parser) consume(prefix string) bool {
	found := len(c.input) >= len(prefix) && string(c.input[:len(prefix)]) == prefix
	if found {
		c.input = c.input[len(prefix):]
	}
	return found
}

// skipLine consumes the rest of the current line.
func (c *parser) skipLine() {
	c.readUntil("\n")
	c.consume("\n")
}

// readUntil consumes and returns the input up to the first of the delimiters.
func (c *parser) readUntil(delimiters string) []byte {
	end := 0
	for end < len(c.input) && strings.IndexByte(delimiters, c.input[end]) < 0 {
		end++
	}
	taken := c.input[:end]
	c.input = c.input[end:]
	return taken
}

// parseLinks parses the optional keys nodes and workers.
func (c *parser) parseLinks(m *Machines) bool {
	parseRate := func(key string, r *Rate) bool { return c.consume(key) && r.UnmarshalText(c.readUntil(",}\n")) == nil }
	if c.consume("nodes: {count: ") {
		var err error
		m.Nodes.Count, err = strconv.Atoi(string(c.readUntil(",}\n")))
		if err != nil || !parseRate(", link: ", &m.Nodes.Link) || !c.consume("}\n") {
			return false
		}
	}
	if !c.consume("workers:\n") {
		return true
	}
	for c.consume("- {name: ") {
		var w WorkerLink
		if !c.parseName(&w.Name) || !parseRate(", up: ", &w.Up) || !parseRate(", down: ", &w.Down) || !c.consume("}\n") {
			return false
		}
		m.Workers = append(m.Workers, w)
	}
	return len(m.Workers) > 0
}

// parseName parses a quoted name of printable ASCII characters. Escapes are left to the YAML parser.
func (c *parser) parseName(name *string) bool {
	if !c.consume(`"`) {
		return false
	}
	*name = string(c.readUntil("\"\\\n"))
	return !strings.ContainsFunc(*name, func(r rune) bool { return r < ' ' || r > '~' }) && c.consume(`"`)
}

// parseMachine parses one client's line. The keys must be in the order that appendLine writes.
func (c *parser) parseMachine(m *Machine) bool {
	if !c.consume("- {") {
		return false
	}
	ok := true
	number := func(key string, v *float64) {
		if ok && c.consume(key) {
			ok = c.parseNumber(v)
		}
	}
	rate := func(key string, r *Rate) {
		if ok && c.consume(key) {
			ok = r.UnmarshalText(c.readUntil(",}\n")) == nil && c.consume(", ")
		}
	}
	if c.consume("worker: ") {
		ok = c.parseName(&m.Worker) && c.consume(", ")
	}
	number("cycle: ", &m.Cycle)
	if m.Cycle != 0 {
		ok = ok && c.consume(", ")
	}
	if ok && c.consume("samples: ") {
		n, err := strconv.Atoi(string(c.readUntil(",}\n")))
		m.Samples, ok = n, err == nil && c.consume(", ")
	}
	rate("up: ", &m.Up)
	rate("down: ", &m.Down)
	ok = ok && c.consume("rounds: [")
	end := max(0, bytes.IndexByte(c.input, '\n'))
	m.Rounds = make([]Times, 0, bytes.Count(c.input[:end], []byte("[")))
	for more := ok; more && ok; more = c.consume(", ") {
		t := Times{}
		ok = c.parseList(t[:], logDelayIndex)
		m.Rounds = append(m.Rounds, t)
	}
	ok = ok && c.consume("]")
	number(", unfinished: ", &m.Unfinished)
	if ok && c.consume(", outages: [") {
		for more := true; more && ok; more = c.consume(", ") {
			o := [2]float64{}
			ok = c.parseList(o[:], len(o))
			m.Outages = append(m.Outages, o)
		}
		ok = ok && c.consume("]")
	}
	return ok && c.consume("}\n")
}

// parseList parses a list of between minLen and len(dst) numbers into dst.
func (c *parser) parseList(dst []float64, minLen int) bool {
	if !c.consume("[") {
		return false
	}
	n := 0
	for more := true; more; more = c.consume(", ") {
		if n == len(dst) || !c.parseNumber(&dst[n]) {
			return false
		}
		n++
	}
	return n >= minLen && c.consume("]")
}

// parseNumber parses a number in the form that appendNumber writes.
func (c *parser) parseNumber(v *float64) (ok bool) {
	text := c.readUntil(",]}\n")
	parsed, err := strconv.ParseFloat(string(text), 64)
	*v = parsed
	return err == nil && len(text) > 0 && (text[0] == '-' || text[0] >= '0' && text[0] <= '9') && bytes.ContainsAny(text, ".e")
}
