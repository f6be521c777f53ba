//go:build !purego

#include "textflag.h"

DATA twoBitShifts<>+0(SB)/8, $0x0000000200000000
DATA twoBitShifts<>+8(SB)/8, $0x0000000600000004
DATA twoBitShifts<>+16(SB)/8, $0x0000000a00000008
DATA twoBitShifts<>+24(SB)/8, $0x0000000e0000000c
GLOBL twoBitShifts<>(SB), RODATA|NOPTR, $32

// func gatherAVX2(idx *uint32, values *float32, marks *byte, p *float32, n int, of *[256][8]uint8, base uint32) int
//
// Each store writes 8 elements; only one per set bit is valid.
TEXT ·gatherAVX2(SB), NOSPLIT, $0-64
	MOVQ         idx+0(FP), DI
	MOVQ         values+8(FP), R10
	MOVQ         marks+16(FP), SI
	MOVQ         p+24(FP), BX
	MOVQ         n+32(FP), CX
	MOVQ         of+40(FP), R9
	VBROADCASTSS base+48(FP), Y0
	VPCMPEQD     Y2, Y2, Y2
	VPSRLD       $31, Y2, Y2
	VPSLLD       $3, Y2, Y2 // 8
	XORQ         R8, R8

gatherLoop:
	MOVBLZX   (SI), AX
	POPCNTL   AX, DX
	VPMOVZXBD (R9)(AX*8), Y1
	VPERMPS   (BX), Y1, Y3
	VPADDD    Y0, Y1, Y1
	VPADDD    Y2, Y0, Y0
	VMOVDQU   Y1, (DI)(R8*4)
	VMOVUPS   Y3, (R10)(R8*4)
	INCQ      SI
	ADDQ      $32, BX
	ADDQ      DX, R8
	SUBQ      $8, CX
	JNZ       gatherLoop
	MOVQ      R8, ret+56(FP)
	VZEROUPPER
	RET

// func twoBitsAVX2(x *float32, codes *byte, n int, decoded *float32)
//
// VPERMILPS reads only the low two bits of each index.
TEXT ·twoBitsAVX2(SB), NOSPLIT, $0-32
	MOVQ           x+0(FP), DI
	MOVQ           codes+8(FP), SI
	MOVQ           n+16(FP), CX
	MOVQ           decoded+24(FP), AX
	VBROADCASTF128 (AX), Y0
	VMOVDQU        twoBitShifts<>(SB), Y1

twoBitsLoop:
	VPBROADCASTD (SI), Y2
	VPSRLVD      Y1, Y2, Y2
	VPSRLD       $16, Y2, Y3
	VPERMILPS    Y2, Y0, Y2
	VPERMILPS    Y3, Y0, Y3
	VMOVUPS      Y2, (DI)
	VMOVUPS      Y3, 32(DI)
	ADDQ         $4, SI
	ADDQ         $64, DI
	SUBQ         $16, CX
	JNZ          twoBitsLoop
	VZEROUPPER
	RET

// func codeSumsAVX2(x *float32, n int, half, top float32) (xc float64, cc, smallest, largest float32)
//
// The magnitude of a value's code is 2t+1, with t as in roundOddAVX2.
TEXT ·codeSumsAVX2(SB), NOSPLIT, $0-44
	MOVQ         x+0(FP), SI
	MOVQ         n+8(FP), CX
	VBROADCASTSS half+16(FP), Y9
	VBROADCASTSS top+20(FP), Y10
	VPCMPEQD     Y13, Y13, Y13
	VPSRLD       $1, Y13, Y15  // clears the sign
	VPSRLD       $31, Y13, Y12 // 1
	VXORPD       Y0, Y0, Y0    // xc
	VXORPD       Y1, Y1, Y1
	VXORPS       Y2, Y2, Y2    // cc
	VMOVDQA      Y15, Y3       // smallest; magnitudes sort as integers
	VPXOR        Y4, Y4, Y4    // largest

codeSumsLoop:
	VANDPS       (SI), Y15, Y5
	VPMINSD      Y5, Y3, Y3
	VPMAXSD      Y5, Y4, Y4
	VMULPS       Y9, Y5, Y6
	VMINPS       Y10, Y6, Y6
	VCVTTPS2DQ   Y6, Y6
	VPADDD       Y6, Y6, Y6
	VPADDD       Y12, Y6, Y6
	VCVTDQ2PS    Y6, Y6
	VMULPS       Y6, Y6, Y7
	VADDPS       Y7, Y2, Y2
	VCVTPS2PD    X5, Y7
	VCVTPS2PD    X6, Y8
	VMULPD       Y7, Y8, Y7
	VADDPD       Y7, Y0, Y0
	VEXTRACTF128 $1, Y5, X5
	VEXTRACTF128 $1, Y6, X6
	VCVTPS2PD    X5, Y7
	VCVTPS2PD    X6, Y8
	VMULPD       Y7, Y8, Y7
	VADDPD       Y7, Y1, Y1
	ADDQ         $32, SI
	SUBQ         $8, CX
	JNZ          codeSumsLoop
	VADDPD       Y1, Y0, Y0
	VEXTRACTF128 $1, Y0, X1
	VADDPD       X1, X0, X0
	VHADDPD      X0, X0, X0
	VMOVSD       X0, xc+24(FP)
	VEXTRACTF128 $1, Y2, X1
	VADDPS       X1, X2, X2
	VHADDPS      X2, X2, X2
	VHADDPS      X2, X2, X2
	VMOVSS       X2, cc+32(FP)
	VEXTRACTI128 $1, Y3, X5
	VEXTRACTI128 $1, Y4, X6
	VPMINSD      X5, X3, X3
	VPMAXSD      X6, X4, X4
	VPSHUFD      $0x4e, X3, X5
	VPSHUFD      $0x4e, X4, X6
	VPMINSD      X5, X3, X3
	VPMAXSD      X6, X4, X4
	VPSHUFD      $0xb1, X3, X5
	VPSHUFD      $0xb1, X4, X6
	VPMINSD      X5, X3, X3
	VPMAXSD      X6, X4, X4
	VMOVSS       X3, smallest+36(FP)
	VMOVSS       X4, largest+40(FP)
	VZEROUPPER
	RET
