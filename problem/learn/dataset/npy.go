package dataset

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"strconv"
	"strings"
)

// npyArray is a NumPy array in C (row-major) order.
type npyArray struct {
	shape []int
	dtype string // byte order, kind and size, such as <f4
	data  []byte
}

// elementCount returns the product of dimensions, or -1 if it exceeds maxDenseValues.
func elementCount(dimensions []int) int {
	n := 1
	for _, d := range dimensions {
		if d > 0 && n > maxDenseValues/d {
			return -1
		}
		n *= d
	}
	return n
}

// The header is a dictionary in Python's syntax. Its keys may have any order.
var (
	npyDtypePattern        = regexp.MustCompile(`['"]descr['"] *: *['"]([<>|=][^'"]+)['"]`)
	npyFortranOrderPattern = regexp.MustCompile(`['"]fortran_order['"] *: *True`)
	npyShapePattern        = regexp.MustCompile(`['"]shape['"] *: *\(([0-9L, ]*)\)`) // Python 2 writes 12L
)

// readArray decodes a file of the format NPY (numpy.lib.format), which cannot be longer than limit
// bytes.
func readArray(r io.Reader, limit int64) (npyArray, error) {
	var start [12]byte // magic string, version, and length of the header: 2 bytes in version 1, else 4
	if _, err := io.ReadFull(r, start[:10]); err != nil || string(start[:6]) != "\x93NUMPY" {
		return npyArray{}, errors.New("is not a .npy file written by numpy.save")
	}
	length := int(binary.LittleEndian.Uint16(start[8:]))
	if start[6] > 1 {
		if _, err := io.ReadFull(r, start[10:]); err != nil {
			return npyArray{}, truncationError(err, 0, "header", 1)
		}
		length = int(binary.LittleEndian.Uint32(start[8:]))
	}
	header := make([]byte, min(length, 1<<16))
	if _, err := io.ReadFull(r, header); err != nil {
		return npyArray{}, truncationError(err, 0, "header", 1)
	}
	form, shape := npyDtypePattern.FindSubmatch(header), npyShapePattern.FindSubmatch(header)
	if form == nil || shape == nil {
		return npyArray{}, fmt.Errorf("must be an array of integers or floats: its header is %.80s", header)
	}
	a := npyArray{dtype: string(form[1])}
	for _, text := range strings.FieldsFunc(string(shape[1]), func(r rune) bool { return r == ',' || r == ' ' || r == 'L' }) {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 {
			return npyArray{}, fmt.Errorf("has the shape (%s): must not be empty", shape[1])
		}
		a.shape = append(a.shape, n)
	}
	if len(a.shape) == 0 {
		return npyArray{}, errors.New("is a scalar: must be an array with an entry for each sample")
	}
	width := a.itemSize()
	if width == 0 {
		next := ""
		if strings.ContainsAny(a.dtype, "USO") {
			next = "; convert text labels with numpy.unique(y, return_inverse=True)[1] before splitting y"
		}
		return npyArray{}, fmt.Errorf("has the type %s: must be integers or floats%s", a.dtype, next)
	}
	n := elementCount(a.shape)
	if n < 0 || int64(n) > limit/int64(width) {
		return npyArray{}, fmt.Errorf("has the shape (%s): too large, or the file is cut short", shape[1])
	}
	a.data = make([]byte, n*width)
	if at, err := io.ReadFull(r, a.data); err != nil {
		return npyArray{}, truncationError(err, int64(at/width), "element", int64(n))
	}
	if npyFortranOrderPattern.Match(header) {
		a.convertToRowMajor()
	}
	return a, expectEOF(r)
}

func (a npyArray) isUint8() bool { return a.dtype[1:] == "u1" }

// itemSize returns the size of an element in bytes, or 0 if the dtype is unsupported.
func (a npyArray) itemSize() int {
	switch a.dtype[1:] {
	case "b1", "i1", "u1":
		return 1
	case "i2", "u2", "f2":
		return 2
	case "i4", "u4", "f4":
		return 4
	case "i8", "u8", "f8":
		return 8
	}
	return 0
}

// convertToRowMajor reorders an array from Fortran (column-major) to C (row-major) order.
func (a *npyArray) convertToRowMajor() {
	width := a.itemSize()
	from := a.data
	a.data = make([]byte, len(from))
	for i := 0; i < len(from); i += width {
		at, rest, stride := 0, i/width, len(from)
		for k := len(a.shape) - 1; k >= 0; k-- {
			stride /= a.shape[k]
			at += rest % a.shape[k] * stride
			rest /= a.shape[k]
		}
		copy(a.data[i:i+width], from[at:])
	}
}

// decodeElements converts the elements of an array to T.
func decodeElements[T float32 | float64](a npyArray) []T {
	width, bigEndian := a.itemSize(), a.dtype[0] == '>'
	all := make([]T, len(a.data)/width)
	for i := range all {
		var bits uint64
		for j, b := range a.data[i*width:][:width] {
			if bigEndian {
				bits = bits<<8 | uint64(b)
			} else {
				bits |= uint64(b) << (8 * j)
			}
		}
		switch unused := 64 - 8*width; {
		case a.dtype[1:] == "f2":
			all[i] = T(decodeFloat16(uint16(bits)))
		case a.dtype[1:] == "f4":
			all[i] = T(math.Float32frombits(uint32(bits)))
		case a.dtype[1:] == "f8":
			all[i] = T(math.Float64frombits(bits))
		case a.dtype[1] == 'i':
			all[i] = T(int64(bits<<unused) >> unused)
		default:
			all[i] = T(bits)
		}
	}
	return all
}

// decodeFloat16 returns the value of an IEEE 754 float16: a sign, 5 exponent bits, 10 fraction
// bits.
func decodeFloat16(bits uint16) float64 {
	exponent, fraction := int(bits>>10&31), float64(bits&1023)
	value := math.Ldexp(fraction, -24)
	switch exponent {
	case 0:
	case 31:
		value = math.Inf(1)
		if fraction > 0 {
			value = math.NaN()
		}
	default:
		value = math.Ldexp(1024+fraction, exponent-25)
	}
	if bits>>15 == 1 {
		return -value
	}
	return value
}
