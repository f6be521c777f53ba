package dataset

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"math"
	"regexp"
	"slices"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"weir/kind"
)

const (
	testShare = 10   // the last tenth of each speaker's text is the test part
	minSpeech = 1000 // fewest characters of a speaker who becomes an owner

	maxSymbols = math.MaxUint16 + 1
)

// characters are samples of a text: the class is a symbol, the features are the symbols before it.
type characters struct {
	text    []uint16 // symbol numbers
	at      []int32  // of each sample's symbol
	context int
}

func (c *characters) Len() int        { return len(c.at) }
func (c *characters) Label(i int) int { return int(c.text[c.at[i]]) }
func (c *characters) Read(x []float32, i int) {
	at := int(c.at[i])
	for j, symbol := range c.text[at-c.context : at] {
		x[j] = float32(symbol)
	}
}

// Text is the format of a text file, whose characters are symbols. A sample is a symbol and the
// symbols before it.
type Text struct{}

var text = kind.Kind[Format]{Name: "text", Doc: "text: a file, whose next character is to predict", Default: Text{}}

// Read implements Format.
func (Text) Read(path string, opt Options) (*Set, error) {
	if opt.FirstReader {
		return readFirstCharacters(path, opt.Context)
	}
	var text []byte
	foreign, err := readText(path, func(r io.Reader) (err error) {
		text, err = io.ReadAll(io.LimitReader(norm.NFC.Reader(r), math.MaxInt32+1)) // a Mac may write é as two characters
		text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
		if bytes.IndexByte(text, '\n') < 0 {
			text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n")) // an old file of a Mac
		}
		return cmp.Or(err, checkLength(text, opt.Context))
	})
	if err != nil {
		return nil, err
	}
	set, err := textSet(text, speakers(text), opt.Context)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if foreign {
		set.Notes = []string{asWindows}
	}
	return set, nil
}

// checkLength refuses a text whose samples cannot be numbered.
func checkLength(text []byte, context int) error {
	if limit := math.MaxInt32 / (1 + context); len(text) > limit {
		return fmt.Errorf("is too long: must have at most %d characters", limit)
	}
	return nil
}

// speaker is a speaker of a play, with all of the speaker's text in order.
type speaker struct {
	name string
	text []byte
}

// speakers divides the text of a play among its speakers. Paragraphs are separated by empty lines,
// and each begins with a line "NAME:". If a paragraph has another form, the text has no speakers
// and the result is nil.
func speakers(text []byte) []*speaker {
	if bytes.Contains(text, []byte("\n ")) || bytes.Contains(text, []byte("\n\t")) {
		text = blank.ReplaceAll(text, nil) // an empty line may have spaces
	}
	return splitSpeakers(text, " \t")
}

// splitSpeakers is speakers for a text in which the characters of padding may follow "NAME:".
func splitSpeakers(text []byte, padding string) []*speaker {
	var all []*speaker
	byName := map[string]*speaker{}
	for paragraph := range bytes.SplitSeq(text, []byte("\n\n")) {
		paragraph = bytes.Trim(paragraph, "\n")
		if len(paragraph) == 0 {
			continue
		}
		first, rest, _ := bytes.Cut(paragraph, []byte("\n"))
		name, isSpeaker := bytes.CutSuffix(bytes.TrimRight(first, padding), []byte(":"))
		if !isSpeaker {
			return nil
		}
		s := byName[string(name)]
		if s == nil {
			s = &speaker{name: string(name)}
			byName[s.name] = s
			all = append(all, s)
		}
		s.text = append(append(s.text, rest...), '\n')
	}
	return all
}

var blank = regexp.MustCompile(`(?m)^[ \t]+$`)

// alphabet numbers the characters that occur, in increasing order.
func alphabet(text []byte) (number map[rune]uint16, symbols []string, err error) {
	number = map[rune]uint16{'\n': 0} // newlines fill the context before the first character
	var low [utf8.RuneSelf]bool       // most characters are these
	for _, r := range string(text) {
		if r >= utf8.RuneSelf {
			number[r] = 0
		} else if !low[r] {
			low[r] = true
			number[r] = 0
		}
	}
	if len(number) > maxSymbols {
		return nil, nil, fmt.Errorf("has %d different characters: must have at most %d", len(number), maxSymbols)
	}
	for i, r := range slices.Sorted(maps.Keys(number)) {
		number[r] = uint16(i)
		symbols = append(symbols, string(r))
	}
	return number, symbols, nil
}

// textSet makes every character a sample. Each speaker's text begins after a context of newlines,
// so no sample spans two speakers. All is nil for a text without speakers.
func textSet(text []byte, all []*speaker, context int) (*Set, error) {
	number, symbols, err := alphabet(text)
	if err != nil {
		return nil, err
	}
	natural := all != nil
	if !natural {
		all = []*speaker{{text: text}}
	}
	train, test := &characters{context: context}, &characters{context: context}
	set := &Set{Unit: "characters", Features: context, Symbols: len(symbols), Classes: len(symbols), Train: train, Test: test}
	set.Preprocessing.Classes = symbols
	var stream []uint16
	for _, s := range all {
		stream = append(stream, slices.Repeat([]uint16{number['\n']}, context)...)
		var own []int32
		i, length := -1, utf8.RuneCount(s.text)
		for _, r := range string(s.text) {
			part := train
			if i++; i >= length-length/testShare {
				part = test
			} else if natural {
				own = append(own, int32(len(train.at)))
			}
			part.at = append(part.at, int32(len(stream)))
			stream = append(stream, number[r])
		}
		if natural && length >= minSpeech {
			set.Owners = append(set.Owners, Owner{s.name, own})
		}
	}
	train.text, test.text = stream, stream
	return set, nil
}
