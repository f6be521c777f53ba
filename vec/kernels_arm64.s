//go:build !purego

#include "textflag.h"

// Products and sums are separate instructions: the plain Go kernels round in between.

// Go's assembler has no names for these instructions. Operands are numbers of vector registers, in
// its order: the result is last, and FSUB subtracts the first from the second.
#define FADD4S(m, n, d) WORD $(0x4E20D400 | m<<16 | n<<5 | d) // FADD Vd.4S, Vn.4S, Vm.4S
#define FSUB4S(m, n, d) WORD $(0x4EA0D400 | m<<16 | n<<5 | d) // FSUB Vd.4S, Vn.4S, Vm.4S
#define FMUL4S(m, n, d) WORD $(0x6E20DC00 | m<<16 | n<<5 | d) // FMUL Vd.4S, Vn.4S, Vm.4S
#define FADD2D(m, n, d) WORD $(0x4E60D400 | m<<16 | n<<5 | d) // FADD Vd.2D, Vn.2D, Vm.2D
#define FMUL2D(m, n, d) WORD $(0x6E60DC00 | m<<16 | n<<5 | d) // FMUL Vd.2D, Vn.2D, Vm.2D
#define FCVTL(n, d) WORD $(0x0E617800 | n<<5 | d)             // FCVTL Vd.2D, Vn.2S
#define FCVTL2(n, d) WORD $(0x4E617800 | n<<5 | d)            // FCVTL2 Vd.2D, Vn.4S

// func axpySIMD(y *float32, x *byte, n int, a float32)
TEXT ·axpySIMD(SB), NOSPLIT, $0-28
	MOVD  y+0(FP), R0
	MOVD  x+8(FP), R1
	MOVD  n+16(FP), R3
	FMOVS a+24(FP), F0
	VDUP  V0.S[0], V0.S4

axpyLoop:
	VLD1.P 64(R1), [V1.S4, V2.S4, V3.S4, V4.S4]
	VLD1   (R0), [V5.S4, V6.S4, V7.S4, V8.S4]
	FMUL4S(0, 1, 1)
	FMUL4S(0, 2, 2)
	FMUL4S(0, 3, 3)
	FMUL4S(0, 4, 4)
	FADD4S(1, 5, 5)
	FADD4S(2, 6, 6)
	FADD4S(3, 7, 7)
	FADD4S(4, 8, 8)
	VST1.P [V5.S4, V6.S4, V7.S4, V8.S4], 64(R0)
	SUBS   $16, R3
	BNE    axpyLoop
	RET

// func changeNEON(out, x, y *float32, n int) bool
//
// See finiteSIMD for the check.
TEXT ·changeNEON(SB), NOSPLIT, $0-33
	MOVD out+0(FP), R0
	MOVD x+8(FP), R1
	MOVD y+16(FP), R2
	MOVD n+24(FP), R3
	MOVD $0x7f800000, R4
	VDUP R4, V0.S4
	VEOR V9.B16, V9.B16, V9.B16

changeLoop:
	VLD1.P 64(R1), [V1.S4, V2.S4, V3.S4, V4.S4]
	VLD1.P 64(R2), [V5.S4, V6.S4, V7.S4, V8.S4]
	FSUB4S(5, 1, 1)
	FSUB4S(6, 2, 2)
	FSUB4S(7, 3, 3)
	FSUB4S(8, 4, 4)
	VST1.P [V1.S4, V2.S4, V3.S4, V4.S4], 64(R0)
	VAND   V0.B16, V1.B16, V1.B16
	VAND   V0.B16, V2.B16, V2.B16
	VAND   V0.B16, V3.B16, V3.B16
	VAND   V0.B16, V4.B16, V4.B16
	VUMAX  V1.S4, V2.S4, V1.S4
	VUMAX  V3.S4, V4.S4, V3.S4
	VUMAX  V1.S4, V3.S4, V1.S4
	VUMAX  V1.S4, V9.S4, V9.S4
	SUBS   $16, R3
	BNE    changeLoop
	VCMEQ  V0.S4, V9.S4, V9.S4
	VMOV   V9.D[0], R4
	VMOV   V9.D[1], R5
	ORR    R4, R5
	CMP    $0, R5
	CSET   EQ, R5
	MOVB   R5, ret+32(FP)
	RET

// func stepSIMD(out, x, acc *float32, n int, lr float32)
TEXT ·stepSIMD(SB), NOSPLIT, $0-36
	MOVD  out+0(FP), R0
	MOVD  x+8(FP), R1
	MOVD  acc+16(FP), R2
	MOVD  n+24(FP), R3
	FMOVS lr+32(FP), F0
	VDUP  V0.S[0], V0.S4
	VEOR  V16.B16, V16.B16, V16.B16
	VEOR  V17.B16, V17.B16, V17.B16
	VEOR  V18.B16, V18.B16, V18.B16
	VEOR  V19.B16, V19.B16, V19.B16

stepLoop:
	VLD1   (R2), [V1.S4, V2.S4, V3.S4, V4.S4]
	VLD1.P 64(R1), [V5.S4, V6.S4, V7.S4, V8.S4]
	FMUL4S(0, 1, 1)
	FMUL4S(0, 2, 2)
	FMUL4S(0, 3, 3)
	FMUL4S(0, 4, 4)
	FSUB4S(1, 5, 5)
	FSUB4S(2, 6, 6)
	FSUB4S(3, 7, 7)
	FSUB4S(4, 8, 8)
	VST1.P [V5.S4, V6.S4, V7.S4, V8.S4], 64(R0)
	VST1.P [V16.S4, V17.S4, V18.S4, V19.S4], 64(R2)
	SUBS   $16, R3
	BNE    stepLoop
	RET

// func finiteSIMD(x *byte, n int) bool
//
// A value is NaN or infinite exactly when all bits of its exponent are set.
TEXT ·finiteSIMD(SB), NOSPLIT, $0-17
	MOVD x+0(FP), R1
	MOVD n+8(FP), R3
	MOVD $0x7f800000, R4
	VDUP R4, V0.S4
	VEOR V9.B16, V9.B16, V9.B16

finiteLoop:
	VLD1.P 64(R1), [V1.S4, V2.S4, V3.S4, V4.S4]
	VAND   V0.B16, V1.B16, V1.B16
	VAND   V0.B16, V2.B16, V2.B16
	VAND   V0.B16, V3.B16, V3.B16
	VAND   V0.B16, V4.B16, V4.B16
	VUMAX  V1.S4, V2.S4, V1.S4
	VUMAX  V3.S4, V4.S4, V3.S4
	VUMAX  V1.S4, V3.S4, V1.S4
	VUMAX  V1.S4, V9.S4, V9.S4
	SUBS   $16, R3
	BNE    finiteLoop
	VCMEQ  V0.S4, V9.S4, V9.S4
	VMOV   V9.D[0], R4
	VMOV   V9.D[1], R5
	ORR    R4, R5
	CMP    $0, R5
	CSET   EQ, R5
	MOVB   R5, ret+16(FP)
	RET

// DOT4 adds the products of four values to four lanes.
#define DOT4(x, y, low, high) \
	FCVTL(x, 16)           \
	FCVTL2(x, 17)          \
	FCVTL(y, 18)           \
	FCVTL2(y, 19)          \
	FMUL2D(16, 18, 18)     \
	FMUL2D(17, 19, 19)     \
	FADD2D(18, low, low)   \
	FADD2D(19, high, high)

// func dotSIMD(lane *[16]float64, x, y *byte, n int)
TEXT ·dotSIMD(SB), NOSPLIT, $0-32
	MOVD lane+0(FP), R0
	MOVD x+8(FP), R1
	MOVD y+16(FP), R2
	MOVD n+24(FP), R3
	VLD1 (R0), [V24.D2, V25.D2, V26.D2, V27.D2]
	ADD  $64, R0, R4
	VLD1 (R4), [V28.D2, V29.D2, V30.D2, V31.D2]

dotLoop:
	VLD1.P 64(R1), [V0.S4, V1.S4, V2.S4, V3.S4]
	VLD1.P 64(R2), [V4.S4, V5.S4, V6.S4, V7.S4]
	DOT4(0, 4, 24, 25)
	DOT4(1, 5, 26, 27)
	DOT4(2, 6, 28, 29)
	DOT4(3, 7, 30, 31)
	SUBS   $16, R3
	BNE    dotLoop
	VST1 [V24.D2, V25.D2, V26.D2, V27.D2], (R0)
	VST1 [V28.D2, V29.D2, V30.D2, V31.D2], (R4)
	RET

// func zerosSIMD(x *float32, n int) int
//
// A zero of either sign has no bit set except the sign bit.
TEXT ·zerosSIMD(SB), NOSPLIT, $0-24
	MOVD x+0(FP), R1
	MOVD n+8(FP), R3
	VEOR V0.B16, V0.B16, V0.B16
	VEOR V9.B16, V9.B16, V9.B16

zerosLoop:
	VLD1.P 64(R1), [V1.S4, V2.S4, V3.S4, V4.S4]
	VSHL   $1, V1.S4, V1.S4
	VSHL   $1, V2.S4, V2.S4
	VSHL   $1, V3.S4, V3.S4
	VSHL   $1, V4.S4, V4.S4
	VCMEQ  V0.S4, V1.S4, V1.S4 // -1 where equal
	VCMEQ  V0.S4, V2.S4, V2.S4
	VCMEQ  V0.S4, V3.S4, V3.S4
	VCMEQ  V0.S4, V4.S4, V4.S4
	VADD   V1.S4, V2.S4, V1.S4
	VADD   V3.S4, V4.S4, V3.S4
	VADD   V1.S4, V3.S4, V1.S4
	VSUB   V1.S4, V9.S4, V9.S4
	SUBS   $16, R3
	BNE    zerosLoop
	VADDV  V9.S4, V9
	VMOV   V9.S[0], R4
	MOVD   R4, ret+16(FP)
	RET
