package main

import (
	"context"
	"embed"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"

	"github.com/rogpeppe/go-internal/txtar"
	"github.com/xuri/excelize/v2"
)

var (
	//go:embed testdata/inputs
	inputFiles embed.FS
	//go:embed testdata/cases.txtar
	casesText []byte
)

func handWrittenConfigs() []txtar.File { return txtar.Parse(casesText).Files }

// writeInputs fills the folder in which the release's configs run.
func (p *releasePair) writeInputs(ctx context.Context) error {
	if err := p.extract(ctx, p.inputsDir, "configs", "examples"); err != nil {
		return err
	}
	own, err := fs.Sub(inputFiles, "testdata/inputs")
	if err != nil {
		return err
	}
	if err := os.CopyFS(p.inputsDir, own); err != nil {
		return err
	}
	for name, content := range generateData() {
		file := filepath.Join(p.inputsDir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o777); err != nil {
			return err
		}
		if err := os.WriteFile(file, []byte(content), 0o666); err != nil {
			return err
		}
	}
	return nil
}

// sampleRow is a sample of the generated tables.
type sampleRow struct {
	i     int
	a, b  float64
	class int // 0 or 1
}

// generateTable returns a header and 120 rows.
func generateTable(header string, format func(r sampleRow) string) string {
	random := rand.New(rand.NewPCG(1, 2))
	lines := []string{header}
	for i := range 120 {
		class := random.IntN(2)
		lines = append(lines, format(sampleRow{i, random.NormFloat64() + float64(class), random.NormFloat64(), class}))
	}
	return strings.Join(lines, "\n") + "\n"
}

// generateData returns files by name: the tables and texts that releases read in different ways,
// and small stand-ins for the public data sets.
func generateData() map[string]string {
	f := fmt.Sprintf
	plain := func(r sampleRow) string { return f("%.3f,%.3f,%d", r.a, r.b, r.class) }
	// sometimes replaces every seventh row.
	sometimes := func(other func(r sampleRow) string) func(r sampleRow) string {
		return func(r sampleRow) string {
			if r.i%7 == 3 {
				return other(r)
			}
			return plain(r)
		}
	}
	files := map[string]string{
		"plain.csv":   generateTable("a,b,label", plain),
		"ten.csv":     generateTable("a,b,label", func(r sampleRow) string { return f("%.3f,%.3f,%d", r.a+float64(r.i%10), r.b, r.i%10) }),
		"clients.csv": generateTable("client,a,b,label", func(r sampleRow) string { return f("site%d,%s", r.i%6, plain(r)) }),
		"id.csv":      generateTable("Id,a,b,label", func(r sampleRow) string { return f("%d,%s", r.i, plain(r)) }),
		"index.csv":   generateTable(",a,b,label", func(r sampleRow) string { return f("%d,%s", r.i, plain(r)) }),
		"spelling.csv": generateTable("a,b,label", func(r sampleRow) string {
			return f("%.3f,%.3f,%s", r.a, r.b, [2][3]string{{"no", "No", "no"}, {"yes", "Yes", "yes."}}[r.class][r.i%3])
		}),
		"two-labels.csv": generateTable("survived,a,b,class", func(r sampleRow) string {
			return f("%d,%.3f,%.3f,%d", r.class, r.a, r.b, 1+r.i%3)
		}),
		"class-codes.csv": generateTable("a,b,class", func(r sampleRow) string { return f("%.3f,%.3f,%d", r.a, r.b, r.i%(33+r.i%5)) }),
		"days.csv":        generateTable("a,b,days", func(r sampleRow) string { return f("%.3f,%.3f,%d", r.a, r.b, r.i%(33+r.i%5)) }),
		"counts.csv": generateTable("a,b,n_species", func(r sampleRow) string {
			return f("%.3f,%.3f,%d", r.a, r.b, 20+r.i%(33+r.i%5))
		}),
		"category-codes.csv": generateTable("a,b,product_category", func(r sampleRow) string {
			return f("%.3f,%.3f,%d", r.a, r.b, r.i%(33+r.i%5))
		}),
		"numbered-names.csv": generateTable("0,1,2", plain),
		"unlabelled.csv": generateTable("a,b,label", func(r sampleRow) string {
			return f("%.3f,%.3f,%s", r.a, r.b, [2][4]string{{"no", "no", "no", ""}, {"yes", "yes", "yes", "yes"}}[r.class][r.i%4])
		}),
		"offset.csv": generateTable("a,b,label", func(r sampleRow) string { return f("%.3f,%.3f,%d", 1.7e9+r.a, r.b, r.class) }),
		"thousands.csv": generateTable("a;b;label", func(r sampleRow) string {
			return f("%d,%03d;%.3f;%d", 1+r.class, r.i*7, r.b, r.class)
		}),
		"excel.csv": generateTable("\ufeffa;b;label\r", func(r sampleRow) string {
			return strings.NewReplacer(",", ";", ".", ",").Replace(plain(r)) + "\r"
		}),
		"missing.csv": generateTable("a,b,label", sometimes(func(r sampleRow) string { return f(",%.3f,%d", r.b, r.class) })),
		"words.csv": generateTable("colour,a,b,label", func(r sampleRow) string {
			return []string{"red,", "blue,", "green,"}[r.i%3] + plain(r)
		}),
		"sparse.txt": generateTable("+1 1:1", func(r sampleRow) string {
			return f("%+d %d:%.3f 9:%.3f", 2*r.class-1, 1+r.i%5, r.a, r.b)
		}),
		"measured.yaml": "machines:\n" + strings.Repeat("- rounds: [[0, 0.02, 0], [0, 0.05, 0]]\n", 6),
		"umlauts.txt":   strings.Repeat("Zwölf Boxkämpfer jagen Viktor quer über den großen Sylter Deich.\n", 12),
		"play.txt":      strings.Repeat("ANN:\nGood morrow to you.\n\nBOB:\nHe went hunting at dawn.\n\n", 12),

		"data/a9a/a9a":   strings.Repeat("+1 3:1 11:1\n-1 5:1 123:1\n-1 3:1 7:1\n", 100),
		"data/a9a/a9a.t": strings.Repeat("+1 3:1 11:1\n-1 5:1 123:1\n", 20),
	}
	for _, name := range strings.Fields("stress/oslo_stress_test stress/bern_stress_test departments/sales departments/dev departments/ops " +
		"splits/train splits/dev parts/part1 parts/part2 parts/dev") {
		files[name+".csv"] = generateTable("a,b,label", func(r sampleRow) string { r.b += float64(len(name)); return plain(r) })
	}
	files["plain.xlsx"] = generateWorkbook("patients", files["plain.csv"])
	var play strings.Builder // a speaker with a thousand characters can be a client
	for speaker := range 100 {
		fmt.Fprintf(&play, "LORD %c%c:\n%s\n", 'A'+speaker/10, 'A'+speaker%10, strings.Repeat("Now is the winter of our discontent,\n", 32))
	}
	files["data/shakespeare/input.txt"] = play.String() + strings.Repeat("CHORUS:\nMade glorious summer.\n\n", 500)
	for name, samples := range map[string]int{"mnist": 2000, "fashion-mnist": 2000, "few-images": 24} {
		for part, n := range map[string]int{"train": samples, "t10k": 20} {
			prefix := "data/" + name + "/" + part
			files[prefix+"-images-idx3-ubyte"], files[prefix+"-labels-idx1-ubyte"] = generateImages(n)
		}
	}
	return files
}

// generateImages returns n images and their labels in the idx format.
func generateImages(n int) (images, labels string) {
	const side = 28
	pixels, classes := []byte{0, 0, 8, 3}, binary.BigEndian.AppendUint32([]byte{0, 0, 8, 1}, uint32(n))
	for _, size := range []int{n, side, side} {
		pixels = binary.BigEndian.AppendUint32(pixels, uint32(size))
	}
	for i := range n {
		image := make([]byte, side*side)
		copy(image[70*(i%10)+i%13:], strings.Repeat("\xc8", 70))
		pixels, classes = append(pixels, image...), append(classes, byte(i%10))
	}
	return string(pixels), string(classes)
}

// generateWorkbook returns an Excel workbook whose only sheet has a table's cells, as text.
func generateWorkbook(sheet, table string) string {
	book := excelize.NewFile()
	err := book.SetSheetName("Sheet1", sheet)
	for i, line := range strings.Fields(table) {
		cells := strings.Split(line, ",")
		err = errors.Join(err, book.SetSheetRow(sheet, fmt.Sprint("A", i+1), &cells))
	}
	var file strings.Builder
	if err = errors.Join(err, book.Write(&file)); err != nil {
		panic(err) // the workbook is in memory
	}
	return file.String()
}
