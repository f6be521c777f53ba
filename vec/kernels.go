//go:build !(amd64 || arm64) || purego

package vec

func axpy32(y []float32, a float32, x []float32)            { axpy(y, a, x) }
func sub32(out, x, y []float32)                             { sub(out, x, y) }
func subFinite32(out, x, y []float32) bool                  { return subFinite(out, x, y) }
func scale32(x []float32, a float32)                        { scale(x, a) }
func sgdStep32(out, x []float32, lr float32, acc []float32) { sgdStep(out, x, lr, acc) }
func allFinite32(x []float32) bool                          { return allFinite(x) }
func countZeros32(x []float32) int                          { return countZeros(x) }
func dotInto32(lane *[16]float64, x, y []float32)           { dotInto(lane, x, y) }
func axpyBytes32(y []float32, a float32, b []byte)          { axpyBytes(y, a, b) }
func norm2Bytes32(b []byte) float64                         { return norm2Bytes[float32](b) }
func allFiniteBytes32(b []byte) bool                        { return allFiniteBytes[float32](b) }
