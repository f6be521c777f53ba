package dataset

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
)

// released are tables that the release a58a892 read right, and the digests of what it read.
func released() map[string][2]string {
	random := rand.New(rand.NewPCG(1, 2))
	rows := func(head, sep string, digits int, label ...string) string {
		var b strings.Builder
		b.WriteString(head)
		for i := range 50 {
			for _, mean := range []float64{0, 36.6, 1013, -2000} {
				fmt.Fprintf(&b, "%.*f%s", digits, mean+3*random.NormFloat64(), sep)
			}
			b.WriteString(label[i%len(label)] + "\n")
		}
		return b.String()
	}
	return map[string][2]string{
		"plain":      {rows("a,b,c,d,kind\n", ",", 2, "x", "y"), "7412efd02e7c7867"},
		"no names":   {rows("", ",", 7, "-1", "+1"), "fe1fb1e3ade7c46e"},
		"semicolons": {strings.ReplaceAll(rows("a;b;c;d;kind\r\n", ";", 1, "3.0", "1", "2"), ".", ","), "4f119c4cda9b5471"},
		"tabs":       {rows("a\tlabel\tc\td\te\n", "\t", 0, "1", "2"), "f3f595b45c9132b5"},
		"quotes":     {strings.ReplaceAll(rows("a,b,c,d,\"class\"\n", ",", 17, `"x, y"`, `"z"`), "\n", "\r\n"), "d0a1879c2e04f4c4"},
	}
}

func TestTablesKeepTheirBits(t *testing.T) {
	for name, c := range released() {
		set, err := Open("csv:"+filepath.Join(folder(t, map[string][]byte{"set.csv": []byte(c[0])}), "set.csv"), Options{})
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		sum, x := sha256.New(), make([]float32, set.Features)
		for i := range set.Train.Len() {
			set.Train.Read(x, i)
			if err := binary.Write(sum, binary.LittleEndian, append(x, float32(set.Train.Label(i)))); err != nil {
				t.Fatal(err)
			}
		}
		p := set.Preprocessing
		fmt.Fprintf(sum, "{%v %v %v %v}", p.Columns, p.Mean, p.Scale, p.Classes)
		if got := hex.EncodeToString(sum.Sum(nil)[:8]); got != c[1] {
			t.Errorf("%s: digest %s, want %s", name, got, c[1])
		}
	}
}
