//go:build !purego

#include "textflag.h"

// The plain Go kernels in lloyd.go define what these compute.

// Shifting a copy of a bitmap's two bytes left by element i moves bit i into that element's sign.
DATA toSign<>+0(SB)/8, $0x0000001e0000001f
DATA toSign<>+8(SB)/8, $0x0000001c0000001d
DATA toSign<>+16(SB)/8, $0x0000001a0000001b
DATA toSign<>+24(SB)/8, $0x0000001800000019
DATA toSign<>+32(SB)/8, $0x0000001600000017
DATA toSign<>+40(SB)/8, $0x0000001400000015
DATA toSign<>+48(SB)/8, $0x0000001200000013
DATA toSign<>+56(SB)/8, $0x0000001000000011
GLOBL toSign<>(SB), RODATA|NOPTR, $64

// func markLargeAVX2(l *[2]lanes[float32], bitmap *byte, x *float32, n int, threshold float32)
//
// Each magnitude enters both sums, in one of them as 0, which changes no bit of it.
TEXT ·markLargeAVX2(SB), NOSPLIT, $0-36
	MOVQ         l+0(FP), DI
	MOVQ         bitmap+8(FP), R8
	MOVQ         x+16(FP), SI
	MOVQ         n+24(FP), CX
	VBROADCASTSS threshold+32(FP), Y0
	VPCMPEQD     Y15, Y15, Y15
	VPSRLD       $1, Y15, Y15 // clears the sign
	VXORPS       Y10, Y10, Y10
	VXORPS       Y11, Y11, Y11
	VXORPS       Y12, Y12, Y12
	VXORPS       Y13, Y13, Y13

markLargeLoop:
	VANDPS    (SI), Y15, Y1
	VANDPS    32(SI), Y15, Y2
	VCMPPS    $0x1e, Y0, Y1, Y3 // |x| > threshold
	VCMPPS    $0x1e, Y0, Y2, Y4
	VMOVMSKPS Y3, AX
	VMOVMSKPS Y4, BX
	MOVB      AX, (R8)
	MOVB      BX, 1(R8)
	VANDNPS   Y1, Y3, Y5
	VANDNPS   Y2, Y4, Y6
	VANDPS    Y1, Y3, Y1
	VANDPS    Y2, Y4, Y2
	VADDPS    Y5, Y10, Y10
	VADDPS    Y6, Y11, Y11
	VADDPS    Y1, Y12, Y12
	VADDPS    Y2, Y13, Y13
	ADDQ      $64, SI
	ADDQ      $2, R8
	SUBQ      $16, CX
	JNZ       markLargeLoop
	VMOVUPS   Y10, (DI)
	VMOVUPS   Y11, 32(DI)
	VMOVUPS   Y12, 64(DI)
	VMOVUPS   Y13, 96(DI)
	VZEROUPPER
	RET

// func addLevelsAVX2(y *float32, isNegative, isLarge *byte, n int, small, large float32)
//
// An arithmetic shift spreads the bit of isLarge over its element, which then masks the bits in
// which the two magnitudes differ. That is quicker than VBLENDVPS.
TEXT ·addLevelsAVX2(SB), NOSPLIT, $0-40
	MOVQ         y+0(FP), DI
	MOVQ         isNegative+8(FP), SI
	MOVQ         isLarge+16(FP), BX
	MOVQ         n+24(FP), CX
	VBROADCASTSS small+32(FP), Y0
	VBROADCASTSS large+36(FP), Y1
	VXORPS       Y0, Y1, Y1
	VMOVDQU      toSign<>+0(SB), Y13
	VMOVDQU      toSign<>+32(SB), Y14
	VPCMPEQD     Y15, Y15, Y15
	VPSLLD       $31, Y15, Y15 // the sign

addLevelsLoop:
	VPBROADCASTW (SI), Y2
	VPBROADCASTW (BX), Y4
	VPSLLVD      Y14, Y2, Y3
	VPSLLVD      Y13, Y2, Y2
	VPSLLVD      Y14, Y4, Y5
	VPSLLVD      Y13, Y4, Y4
	VPSRAD       $31, Y4, Y4
	VPSRAD       $31, Y5, Y5
	VPAND        Y15, Y2, Y2
	VPAND        Y15, Y3, Y3
	VPAND        Y1, Y4, Y4
	VPAND        Y1, Y5, Y5
	VPXOR        Y0, Y2, Y2
	VPXOR        Y0, Y3, Y3
	VPXOR        Y4, Y2, Y2
	VPXOR        Y5, Y3, Y3
	VADDPS       (DI), Y2, Y2
	VADDPS       32(DI), Y3, Y3
	VMOVUPS      Y2, (DI)
	VMOVUPS      Y3, 32(DI)
	ADDQ         $64, DI
	ADDQ         $2, SI
	ADDQ         $2, BX
	SUBQ         $16, CX
	JNZ          addLevelsLoop
	VZEROUPPER
	RET
