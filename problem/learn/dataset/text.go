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
	testSplitDivisor        = 10   // the last tenth of each speaker's text is the test split
	minCharactersPerSpeaker = 1000 // a speaker needs this many characters to become an owner

	maxVocabularySize = math.MaxUint16 + 1
)

// textSamples holds next-character samples: the class is a symbol, the features precede that
// symbol.
type textSamples struct {
	text            []uint16 // the text as symbol indices
	targetPositions []int32  // position in text of each sample's target symbol
	contextLength   int
}

func (c *textSamples) Len() int        { return len(c.targetPositions) }
func (c *textSamples) Label(i int) int { return int(c.text[c.targetPositions[i]]) }
func (c *textSamples) Read(x []float32, i int) {
	at := int(c.targetPositions[i])
	for j, symbol := range c.text[at-c.contextLength : at] {
		x[j] = float32(symbol)
	}
}

// Text is the format of a text file, whose characters are symbols. A sample is a symbol and the
// symbols before it.
type Text struct{}

var textKind = kind.Kind[Format]{Name: "text", Doc: "text: a file for next-character prediction", Default: Text{}}

// Read implements Format.
func (Text) Read(path string, opt Options) (*Set, error) {
	if opt.FirstReader {
		return readLegacyTextSet(path, opt.Context)
	}
	var text []byte
	guessedEncoding, err := readText(path, func(r io.Reader) (err error) {
		text, err = io.ReadAll(io.LimitReader(norm.NFC.Reader(r), math.MaxInt32+1)) // macOS may write é as two code points
		text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
		if bytes.IndexByte(text, '\n') < 0 {
			text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n")) // classic Mac OS line endings
		}
		return cmp.Or(err, checkTextLength(text, opt.Context))
	})
	if err != nil {
		return nil, err
	}
	set, err := newTextSet(text, parseSpeakers(text), opt.Context)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if guessedEncoding {
		set.Notes = []string{windowsEncodingNote}
	}
	return set, nil
}

// checkTextLength rejects a text whose sample positions could overflow int32.
func checkTextLength(text []byte, context int) error {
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

// parseSpeakers divides the text of a play among its speakers. Paragraphs are separated by empty
// lines, and each begins with a line "NAME:". If a paragraph has another form, the text has no
// speakers and the result is nil.
func parseSpeakers(text []byte) []*speaker {
	if bytes.Contains(text, []byte("\n ")) || bytes.Contains(text, []byte("\n\t")) {
		text = blankLinePattern.ReplaceAll(text, nil) // an empty line may have spaces
	}
	return splitSpeakers(text, " \t")
}

// splitSpeakers implements parseSpeakers. The characters in padding may follow "NAME:".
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

var blankLinePattern = regexp.MustCompile(`(?m)^[ \t]+$`)

// buildVocabulary assigns an index to each character that occurs, in increasing order.
func buildVocabulary(text []byte) (index map[rune]uint16, symbols []string, err error) {
	index = map[rune]uint16{'\n': 0}  // newlines fill the context before the first character
	var seenASCII [utf8.RuneSelf]bool // avoids map writes for ASCII, the common case
	for _, r := range string(text) {
		if r >= utf8.RuneSelf {
			index[r] = 0
		} else if !seenASCII[r] {
			seenASCII[r] = true
			index[r] = 0
		}
	}
	if len(index) > maxVocabularySize {
		return nil, nil, fmt.Errorf("has %d different characters: must have at most %d", len(index), maxVocabularySize)
	}
	for i, r := range slices.Sorted(maps.Keys(index)) {
		index[r] = uint16(i)
		symbols = append(symbols, string(r))
	}
	return index, symbols, nil
}

// newTextSet makes every character a sample. Each speaker's text is padded with a context of
// newlines, so no sample spans two speakers. speakers is nil for a text without speakers.
func newTextSet(text []byte, speakers []*speaker, context int) (*Set, error) {
	index, symbols, err := buildVocabulary(text)
	if err != nil {
		return nil, err
	}
	natural := speakers != nil
	if !natural {
		speakers = []*speaker{{text: text}}
	}
	train, test := &textSamples{contextLength: context}, &textSamples{contextLength: context}
	set := &Set{Unit: "characters", Features: context, Symbols: len(symbols), Classes: len(symbols), Train: train, Test: test}
	set.Preprocessing.Classes = symbols
	var stream []uint16
	for _, s := range speakers {
		stream = append(stream, slices.Repeat([]uint16{index['\n']}, context)...)
		var own []int32
		i, length := -1, utf8.RuneCount(s.text)
		for _, r := range string(s.text) {
			part := train
			if i++; i >= length-length/testSplitDivisor {
				part = test
			} else if natural {
				own = append(own, int32(len(train.targetPositions)))
			}
			part.targetPositions = append(part.targetPositions, int32(len(stream)))
			stream = append(stream, index[r])
		}
		if natural && length >= minCharactersPerSpeaker {
			set.Owners = append(set.Owners, Owner{s.name, own})
		}
	}
	train.text, test.text = stream, stream
	return set, nil
}
