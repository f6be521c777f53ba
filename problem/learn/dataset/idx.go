package dataset

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"weir/kind"
)

// The magic numbers of LeCun's idx format: two zero bytes, unsigned bytes (8), and the number of
// dimensions.
const (
	idxLabelsMagic = 0x00000801
	idxImagesMagic = 0x00000803
)

const maxImageSide = 1 << 12 // maximum image height and width, in pixels

// IDX is the format of MNIST and similar data sets: a folder with four files. Grey values are
// standardised to mean 0 and variance 1 over the training images.
type IDX struct{}

var idxKind = kind.Kind[Format]{Name: "idx", Doc: "images: a folder with four idx files, as in MNIST", Default: IDX{}}

func (IDX) relatedFiles(dir string) (files []string) {
	for _, part := range []string{"train", "t10k"} {
		files = append(files, idxPath(dir, part+"-images", "idx3-ubyte"), idxPath(dir, part+"-labels", "idx1-ubyte"))
	}
	return files
}

// Read implements Format.
func (IDX) Read(dir string, _ Options) (*Set, error) {
	var train, test idxSplit
	var wg sync.WaitGroup
	var testErr error
	wg.Go(func() { testErr = test.read(dir, "t10k") })
	err := train.read(dir, "train")
	wg.Wait()
	if err == nil {
		err = testErr
	}
	if err != nil {
		return nil, err
	}
	if train.height != test.height || train.width != test.width {
		return nil, fmt.Errorf("%s: the training images are %dx%d, the test images %dx%d", dir, train.height, train.width,
			test.height, test.width)
	}
	set := &Set{Unit: "images", Features: train.height * train.width, Height: train.height, Width: train.width}
	greyToFeature := set.standardisePixels(train.pixels)
	set.Train, set.Test = train.toSamples(&greyToFeature), test.toSamples(&greyToFeature)
	for _, label := range append(train.labels, test.labels...) {
		set.Classes = max(set.Classes, int(label)+1)
	}
	return set, nil
}

// idxSplit holds the raw images and labels of the training or the test split.
type idxSplit struct {
	height, width int
	pixels        []byte
	labels        []byte
}

func (m *idxSplit) read(dir, part string) error {
	if err := readFile(idxPath(dir, part+"-images", "idx3-ubyte"), m.readPixels); err != nil {
		return err
	}
	if err := readFile(idxPath(dir, part+"-labels", "idx1-ubyte"), m.readLabels); err != nil {
		return err
	}
	if n := len(m.pixels) / (m.height * m.width); n != len(m.labels) {
		return fmt.Errorf("%s: %d %s images have %d labels", dir, n, part, len(m.labels))
	}
	return nil
}

// idxPath returns the path of an idx file, allowing for common naming variants: a dot before the
// second part of the name, "test" in place of "t10k", or a prefix such as the set's name. A
// prefixed file is used only if it is the only match.
func idxPath(dir, content, form string) string {
	entries, _ := os.ReadDir(dir) //nolint:errcheck // opening the file reports the error
	for _, name := range []string{content, strings.Replace(content, "t10k", "test", 1)} {
		for _, name := range []string{name + "-" + form, name + "." + form} {
			found := map[string]bool{}
			for _, e := range entries {
				if file := strings.TrimSuffix(e.Name(), ".gz"); strings.HasSuffix(file, name) {
					found[file] = true
				}
			}
			if found[name] {
				return filepath.Join(dir, name)
			}
			for file := range found {
				if len(found) == 1 {
					return filepath.Join(dir, file)
				}
			}
		}
	}
	return filepath.Join(dir, content+"-"+form)
}

// standardisePixels returns the lookup table from grey value to feature that gives the pixels mean
// 0 and variance 1. It records the mean and scale in s.Preprocessing.
func (s *Set) standardisePixels(pixels []byte) (greyToFeature [256]float32) {
	var total, squares uint64 // integer sums are exact
	for _, v := range pixels {
		total += uint64(v)
		squares += uint64(v) * uint64(v)
	}
	n := float64(max(1, len(pixels)))
	mean := float64(total) / n
	deviation := math.Sqrt(max(float64(squares)/n-float64(mean*mean), 1e-6)) // equal pixels have variance 0
	s.Preprocessing.Mean, s.Preprocessing.Scale = []float64{mean}, []float64{1 / deviation}
	for v := range greyToFeature {
		greyToFeature[v] = float32((float64(v) - mean) / deviation)
	}
	return greyToFeature
}

func (m *idxSplit) toSamples(greyToFeature *[256]float32) *imageSamples {
	g := &imageSamples{m.pixels, greyToFeature, m.height * m.width, make([]uint16, len(m.labels))}
	for i, label := range m.labels {
		g.labels[i] = uint16(label)
	}
	return g
}

// readPixels decodes an idx file of images, which cannot be longer than limit bytes.
func (m *idxSplit) readPixels(r io.Reader, limit int64) error {
	size, err := readIDXHeader(r, idxImagesMagic, 3)
	if err != nil {
		return err
	}
	n, height, width := int64(size[0]), int64(size[1]), int64(size[2])
	if height < 1 || height > maxImageSide || width < 1 || width > maxImageSide {
		return fmt.Errorf("images of %dx%d pixels: height and width must be between 1 and %d", height, width, maxImageSide)
	}
	if n > limit/(height*width) {
		return fmt.Errorf("is cut short: its header declares %d images of %dx%d pixels", n, height, width)
	}
	m.height, m.width = int(height), int(width)
	m.pixels = make([]byte, n*height*width)
	if at, err := io.ReadFull(r, m.pixels); err != nil {
		return truncationError(err, int64(at)/(height*width), "image", n)
	}
	return expectEOF(r)
}

// readLabels decodes an idx file of labels, which cannot be longer than limit bytes.
func (m *idxSplit) readLabels(r io.Reader, limit int64) error {
	size, err := readIDXHeader(r, idxLabelsMagic, 1)
	if err != nil {
		return err
	}
	if int64(size[0]) > limit {
		return fmt.Errorf("is cut short: its header declares %d labels", size[0])
	}
	m.labels = make([]byte, size[0])
	if at, err := io.ReadFull(r, m.labels); err != nil {
		return truncationError(err, int64(at), "label", int64(len(m.labels)))
	}
	return expectEOF(r)
}

// readIDXHeader reads the magic number and the dimensions of an idx file.
func readIDXHeader(r io.Reader, magic uint32, dimensions int) ([]uint32, error) {
	var header [16]byte
	b := header[:4+4*dimensions]
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, fmt.Errorf("is cut short within its header: %w", err)
	}
	if got := binary.BigEndian.Uint32(b); got != magic {
		return nil, fmt.Errorf("is not the expected idx file: its magic number is 0x%08x, not 0x%08x", got, magic)
	}
	size := make([]uint32, dimensions)
	for i := range size {
		size[i] = binary.BigEndian.Uint32(b[4+4*i:])
	}
	return size, nil
}

func truncationError(err error, at int64, unit string, total int64) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("is cut short: it ends within %s %d of %d", unit, at+1, total)
	}
	return fmt.Errorf("%s %d of %d: %w", unit, at+1, total, err)
}

// expectEOF checks that no data follows. For a compressed file this also verifies the checksum.
func expectEOF(r io.Reader) error {
	var b [1]byte
	switch _, err := io.ReadFull(r, b[:]); {
	case err == nil:
		return errors.New("has more data than its header declares")
	case errors.Is(err, io.EOF):
		return nil
	default:
		return fmt.Errorf("reading the end of the file: %w", err)
	}
}
