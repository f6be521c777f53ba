// Package json encodes and decodes JSON for all of weir. NaN and infinity, which JSON lacks, are
// written as null, and null reads back as NaN. A duration is a number of nanoseconds. Errors name the line.
package json

import (
	"bytes"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"weir/internal/near"
)

var (
	marshalOptions = json.JoinOptions(
		json.Deterministic(true),
		jsonv1.FormatDurationAsNano(true),
		jsontext.AllowInvalidUTF8(true), // a string may have been truncated within a character
		json.WithMarshalers(json.MarshalToFunc(func(out *jsontext.Encoder, v float64) error {
			if math.IsNaN(v) || math.IsInf(v, 0) {
				return out.WriteToken(jsontext.Null)
			}
			return errors.ErrUnsupported // use the default encoding
		})),
	)
	unmarshalOptions = json.JoinOptions(
		jsonv1.FormatDurationAsNano(true),
		json.WithUnmarshalers(json.UnmarshalFromFunc(func(in *jsontext.Decoder, v *float64) error {
			if in.PeekKind() != 'n' {
				return errors.ErrUnsupported
			}
			*v = math.NaN()
			return in.SkipValue()
		})),
	)
)

// Raw is an encoded value that is passed through as it is.
type Raw = jsontext.Value

// Marshal encodes v on one line.
func Marshal(v any) ([]byte, error) { return json.Marshal(v, marshalOptions) }

// MarshalIndent encodes v for people to read: indented, with a final newline.
func MarshalIndent(v any) ([]byte, error) {
	b, err := json.Marshal(v, marshalOptions, jsontext.WithIndent("  "))
	return append(b, '\n'), err
}

// Flatten calls add for every scalar in v that is not inside a list, with its dotted path, such as
// a.b, and its text. The text of null is empty.
func Flatten(v any, add func(name, text string)) error {
	b, err := Marshal(v)
	if err != nil {
		return err
	}
	in := jsontext.NewDecoder(bytes.NewReader(b))
	for {
		if in.PeekKind() == '[' {
			if err := in.SkipValue(); err != nil {
				return err
			}
			continue
		}
		token, err := in.ReadToken()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		_, read := in.StackIndex(in.StackDepth())
		switch kind := token.Kind(); {
		case kind == '{' || kind == '}' || read%2 == 1: // an odd token count means that this token is a member name
		case kind == 'n':
			add(strings.Join(slices.Collect(in.StackPointer().Tokens()), "."), "")
		default:
			add(strings.Join(slices.Collect(in.StackPointer().Tokens()), "."), token.String())
		}
	}
}

// Unmarshal reads the document b into v. It ignores unknown fields, which later versions may add.
func Unmarshal(b []byte, v any) error {
	return annotateError(json.Unmarshal(b, v, unmarshalOptions), v, func() io.Reader { return bytes.NewReader(b) })
}

// strictUnmarshalOptions is for hand-written files: unknown fields are errors. So is null for a
// number, which pandas and JavaScript write for a missing value. A pointer may be null.
var strictUnmarshalOptions = json.JoinOptions(
	json.RejectUnknownMembers(true),
	json.WithUnmarshalers(json.UnmarshalFromFunc(func(in *jsontext.Decoder, _ *float64) error {
		if in.PeekKind() == 'n' {
			return errors.New("is null: must be a number")
		}
		return errors.ErrUnsupported
	})),
)

// UnmarshalStrict is like Unmarshal for hand-written files: unknown fields and null numbers are
// errors. It reads the document from the beginning of in, and a second time to find the line of an
// error.
func UnmarshalStrict(in io.ReadSeeker, v any) error {
	return annotateError(json.UnmarshalRead(in, v, strictUnmarshalOptions), v, func() io.Reader {
		if _, err := in.Seek(0, io.SeekStart); err != nil {
			return strings.NewReader("")
		}
		return in
	})
}

// annotateError adds the line number to a decoding error, and a suggestion for an unknown field.
func annotateError(err error, v any, reopen func() io.Reader) error {
	if err == nil { // return early, since the rest allocates
		return nil
	}
	var syntax *jsontext.SyntacticError
	var semantic *json.SemanticError
	offset, text := int64(0), ""
	switch {
	case errors.As(err, &syntax):
		offset, text = syntax.ByteOffset, formatJSONPathPrefix(syntax.JSONPointer)+strings.TrimPrefix(syntax.Err.Error(), "jsontext: ")
		if errors.Is(err, io.ErrUnexpectedEOF) {
			text = "ends too early"
		}
	case errors.As(err, &semantic):
		offset, text = semantic.ByteOffset, formatJSONPathPrefix(semantic.JSONPointer)
		switch {
		case errors.Is(err, json.ErrUnknownName):
			text = unknownFieldMessage(semantic.JSONPointer.LastToken(), reflect.TypeOf(v))
		case semantic.Err != nil:
			text += strings.TrimSpace(string(semantic.JSONValue) + " " + semantic.Err.Error())
		default:
			text += fmt.Sprintf("is %s: must be %s", kindNames[semantic.JSONKind], describeType(semantic.GoType))
		}
	default:
		return err
	}
	return fmt.Errorf("line %d: %s", 1+countNewlines(io.LimitReader(reopen(), offset)), text)
}

// unknownFieldMessage describes a field that the struct type *t lacks, and suggests valid names.
func unknownFieldMessage(name string, t reflect.Type) string {
	text := fmt.Sprintf("unknown field %.100q", name)
	if t = t.Elem(); t.Kind() != reflect.Struct {
		return text
	}
	var names []string
	for i := range t.NumField() {
		field, _, _ := strings.Cut(t.Field(i).Tag.Get("json"), ",")
		names = append(names, field)
	}
	if nearest, ok := near.Closest(name, names); ok {
		return text + " (did you mean " + nearest + "?)"
	}
	return text + "; valid fields are " + strings.Join(names, ", ")
}

func countNewlines(in io.Reader) (n int) {
	b := make([]byte, 64<<10)
	for {
		read, err := in.Read(b)
		n += bytes.Count(b[:read], []byte("\n"))
		if err != nil {
			return n
		}
	}
}

// formatJSONPathPrefix formats a JSON pointer such as /gain/0/1 as "gain[0][1]: ". It is "" for the
// root.
func formatJSONPathPrefix(at jsontext.Pointer) string {
	text := ""
	for token := range at.Tokens() {
		switch _, err := strconv.Atoi(token); {
		case err == nil:
			text += "[" + token + "]"
		case text == "":
			text = token
		default:
			text += "." + token
		}
	}
	if text == "" {
		return ""
	}
	return text + ": "
}

// kindNames describes each kind of JSON value in error messages.
var kindNames = map[jsontext.Kind]string{
	'n': "null", 't': "true", 'f': "false", '"': "a text", '0': "a number", '{': "an object", '[': "a list",
}

// describeType describes the JSON values that decode into the type t.
func describeType(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Pointer:
		return describeType(t.Elem())
	case reflect.Slice, reflect.Array:
		return "a list"
	case reflect.Struct, reflect.Map:
		return "an object"
	case reflect.String:
		return "a text"
	case reflect.Bool:
		return "true or false"
	default:
		return "a number"
	}
}
