//go:build !purego

#include "textflag.h"

// The plain Go kernels in plain.go define what each kernel computes. Products and sums are
// separate instructions, and value i of a sum goes to lane i mod 16: four registers of 4 lanes.

// Go's assembler has no names for these instructions. Operands are numbers of vector registers, in
// its order: the result is last, and FCMGT asks whether the second is greater than the first.
#define FADD4S(m, n, d) WORD $(0x4E20D400 | m<<16 | n<<5 | d)  // FADD Vd.4S, Vn.4S, Vm.4S
#define FMUL4S(m, n, d) WORD $(0x6E20DC00 | m<<16 | n<<5 | d)  // FMUL Vd.4S, Vn.4S, Vm.4S
#define FCMGT4S(m, n, d) WORD $(0x6EA0E400 | m<<16 | n<<5 | d) // FCMGT Vd.4S, Vn.4S, Vm.4S

// func sumSquaresSIMD(l *lanes[float32], x *float32, n int)
TEXT ·sumSquaresSIMD(SB), NOSPLIT, $0-24
	MOVD l+0(FP), R0
	MOVD x+8(FP), R1
	MOVD n+16(FP), R3
	VEOR V4.B16, V4.B16, V4.B16
	VEOR V5.B16, V5.B16, V5.B16
	VEOR V6.B16, V6.B16, V6.B16
	VEOR V7.B16, V7.B16, V7.B16

sumSquaresLoop:
	VLD1.P 64(R1), [V0.S4, V1.S4, V2.S4, V3.S4]
	FMUL4S(0, 0, 0)
	FMUL4S(1, 1, 1)
	FMUL4S(2, 2, 2)
	FMUL4S(3, 3, 3)
	FADD4S(0, 4, 4)
	FADD4S(1, 5, 5)
	FADD4S(2, 6, 6)
	FADD4S(3, 7, 7)
	SUBS   $16, R3
	BNE    sumSquaresLoop
	VST1   [V4.S4, V5.S4, V6.S4, V7.S4], (R0)
	RET

// func markSIMD(bits *byte, x *float32, n int, threshold float32)
TEXT ·markSIMD(SB), NOSPLIT, $0-28
	MOVD  bits+0(FP), R0
	MOVD  x+8(FP), R1
	MOVD  n+16(FP), R3
	FMOVS threshold+24(FP), F0
	VDUP  V0.S[0], V0.S4
	MOVD  $0x7fffffff, R4
	VDUP  R4, V5.S4
	MOVD  $0x8040201008040201, R4 // bit i for byte i mod 8
	VDUP  R4, V6.D2

markLoop:
	VLD1.P 64(R1), [V1.S4, V2.S4, V3.S4, V4.S4]
	VAND   V5.B16, V1.B16, V1.B16
	VAND   V5.B16, V2.B16, V2.B16
	VAND   V5.B16, V3.B16, V3.B16
	VAND   V5.B16, V4.B16, V4.B16
	FCMGT4S(1, 0, 1)              // |x| < threshold
	FCMGT4S(2, 0, 2)
	FCMGT4S(3, 0, 3)
	FCMGT4S(4, 0, 4)
	VUZP1  V2.H8, V1.H8, V1.H8    // a byte for each value
	VUZP1  V4.H8, V3.H8, V3.H8
	VUZP1  V3.B16, V1.B16, V1.B16
	VAND   V6.B16, V1.B16, V1.B16
	VADDP  V1.B16, V1.B16, V1.B16 // a bit for each value
	VADDP  V1.B16, V1.B16, V1.B16
	VADDP  V1.B16, V1.B16, V1.B16
	VMOV   V1.H[0], R4
	MVN    R4, R4
	MOVH.P R4, 2(R0)
	SUBS   $16, R3
	BNE    markLoop
	RET
