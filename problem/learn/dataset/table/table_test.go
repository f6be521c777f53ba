package table

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"testing"
)

func read(text string) (*Table, error) {
	return Read(func(read func(io.Reader) error) error { return read(strings.NewReader(text)) },
		func(l *Layout) ([]int, error) { return []int{len(l.Names) - 1}, nil }) // the last has labels
}

// written is a table with its words and numbers as text.
func written(t *Table) string {
	rows := []string{strings.Join(t.Names, " ")}
	for i := range t.Rows {
		var cells []string
		for j, v := range t.Row(i) {
			switch {
			case math.IsNaN(v):
				cells = append(cells, "-")
			case t.Columns[j].Text:
				cells = append(cells, t.Columns[j].Words[int(v)])
			default:
				cells = append(cells, fmt.Sprint(v))
			}
		}
		rows = append(rows, strings.Join(cells, " "))
	}
	return strings.Join(rows, "; ")
}

func TestRead(t *testing.T) {
	const want = "a b kind; 1000.5 2 x; 900 3 y; 1 4 x"
	for name, text := range map[string]string{
		"commas":               "a,b,kind\n1000.5,2,x\n900,3,y\n1,4,x\n",
		"old Mac":              "a,b,kind\r1000.5,2,x\r900,3,y\r1,4,x",
		"a hint for Excel":     "sep=;\na;b;kind\n1000,5;2;x\n900;3;y\n1;4;x\n",
		"a quoted hint":        "\"sep=|\"\na|b|kind\n1000.5|2|x\n900|3|y\n1|4|x\n",
		"tabs, decimal commas": "a\tb\tkind\n1000,5\t2\tx\n900,0\t3\ty\n1\t4\tx\n",
		"thousands points":     "a;b;kind\n1.000,5;2;x\n900;3;y\n1;4;x\n",
		"thousands commas":     "a,b,kind\n\"1,000.5\",2,x\n900,3,y\n1,4,x\n",
		"thousands spaces":     "a;b;kind\n1 000,5;2;x\n900;3;y\n1;4;x\n",
		"R":                    "\"a\",\"b\",\"kind\"\n1000.5,2,\"x\"\n900,3,\"y\"\n1,4,\"x\"\n",
		"spaces":               "a b kind\n1000.5 2 x\n900   3 y\n 1 4 x\n",
		"a title":              "Patients 2024,,\n,,\na,b,kind\n1000.5,2,x\n900,3,y\n1,4,x\n",
		"a title of one cell":  "Report of Oslo\n\na,b,kind\n1000.5,2,x\n900,3,y\n1,4,x\n",
		"comments":             "# from: a \"lab\n# 2024\na,b,kind\n1000.5,2,x\n# more\n900,3,y\n1,4,x\n",
		"names in a comment":   "# a,b,kind\n1000.5,2,x\n900,3,y\n1,4,x\n",
		"trailing separators":  "a,b,kind,\n1000.5,2,x,\n900,3,y,\n1,4,x,\n",
		"separators in rows":   "a,b,kind\n1000.5,2,x,,\n900,3,y,,\n1,4,x,,\n",
		"empty rows":           "a,b,kind\n1000.5,2,x\n\n  \n,,\n900,3,y\n1,4,x\n,,\n,,\n",
		"a total":              "a,b,kind\n1000.5,2,x\n900,3,y\n1,4,x\nTotal,9,\n",
		"units":                "a,b,kind\nkg,m,\n1000.5,2,x\n900,3,y\n1,4,x\n",
		"units of some":        "a,b,kind\nkg,,\n1000.5,2,x\n900,3,y\n1,4,x\n",
		"no-break spaces":      "a,b,kind\n1000.5,2,x\u00a0\n900,3,y\n1,4,x\n",
		"units in cells":       "a,b,kind\n1000.5 kg,2,x\n900 kg,3,y\n1 kg,4,x\n",
		"psql":                 "   a    | b | kind \n--------+---+------\n 1000.5 | 2 | x\n    900 | 3 | y\n      1 | 4 | x\n(3 rows)\n",
		"a fence":              "```csv\na,b,kind\n1000.5,2,x\n900,3,y\n1,4,x\n```\n",
		"quotes":               "a,b,kind\n\"1000.5\",\"2\",\"x\"\n900,3,\"y\"\n\"1\",4,\"x\"\n",
	} {
		if got, err := read(text); err != nil {
			t.Errorf("%s: %v", name, err)
		} else if written(got) != want {
			t.Errorf("%s:\n got %s\nwant %s", name, written(got), want)
		}
	}
}

// The names of columns may be numbers, and the first row may be data.
func TestNames(t *testing.T) {
	rows := ".1,.4,0\n.9,.5,1\n.2,.6,0\n"
	for text, named := range map[string]bool{
		"0,1,2\n" + rows:                       true,
		"1,2,3\n" + rows:                       true,
		",0,1\n0,.1,0\n1,.9,1\n2,.3,0\n":       true,
		"2019,2020,outcome\n3,4,0\n4,5,1\n":    true,
		"0,1,species\n3,4,x\n4,5,y\n5,6,x\n":   true,
		"id,2019,kind\n3,4,x\n4,5,y\n5,6,x\n":  true,
		"cap,gill,kind\nx,s,p\nx,s,e\nb,s,p\n": true,
		rows:                                   false,
		"x,s,p\nx,s,e\nb,s,p\n":                false, // UCI's mushrooms
		"M,0.4,15\nF,0.5,7\nM,0.3,9\n":         false, // and shells
		"?,0.4,x\n3,0.5,y\n4,0.3,x\n":          false,
		"inf,1.5,x\n3,2.5,y\n4,3.5,x\n":        false,
		",3.2,5.6,x\n1,1,1,y\n2,2,2,x\n":       false,
		"about 5,3,x\n1,1,y\n2,2,x\n":          false,
		"0,1,1\n1,0,1\n1,1,0\n0,0,0\n":         false,
		"5.1,3.5,a\n4.9,3.0,a\n6,3,b\n5,3,b\n": false,
	} {
		if got, err := read(text); err != nil || got.Named != named {
			t.Errorf("%q: named %v (%v), want %v", text, got.Named, err, named)
		}
	}
}

func TestUnclearNumbers(t *testing.T) {
	for text, want := range map[string]string{
		"pay;age;kind\n1,122;30;x\n903;31;y\n":                 `line 2, column pay: "1,122": could have a thousands or a decimal separator: save the column with plain numbers, such as 1122 or 1.1220`,
		"a;b;kind\n1,5;2;x\n1.5;3;y\n":                         `line 2, column a: "1,5": must use the same decimal separator as the other rows`,
		"a,b,kind\n1,\"2\n" + strings.Repeat("x", maxRowBytes): "line 2: the row is longer than 16 MB: check for an unclosed quote, and that the file is a table",
	} {
		if _, err := read(text); err == nil || err.Error() != want {
			t.Errorf("%.40q:\n got %v\nwant %s", text, err, want)
		}
	}
	// The other numbers of the table tell what the sign is.
	if got, err := read("pay;age;kind\n1.122;30,5;x\n903;31,5;y\n"); err != nil || written(got) != "pay age kind; 1122 30.5 x; 903 31.5 y" {
		t.Errorf("%s, %v", written(got), err)
	}
}

func FuzzRead(f *testing.F) {
	for _, text := range []string{
		"a,b,label\n1,2,x\n", "1;2,5;\"x\"\n", "sep=\t\n1\t2\n", "# a\n\n1 2\n", ",\"\"\n|",
		"a|b\n---+---\n1|2\n(1 row)",
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		got, err := Read(func(read func(io.Reader) error) error { return read(bytes.NewReader(text)) },
			func(l *Layout) ([]int, error) { return []int{len(l.Names) - 1}, nil })
		if err != nil {
			return
		}
		for i := range got.Rows {
			for j, v := range got.Row(i) {
				if c := &got.Columns[j]; c.Text && !math.IsNaN(v) && int(v) >= len(c.Words) {
					t.Fatalf("row %d has word %v of %d", i, v, len(c.Words))
				}
			}
		}
		if slices.Contains(got.Names, "\n") {
			t.Fatal("a name is a line end")
		}
	})
}
