//go:build !purego

#include "textflag.h"

// FIND_SHIFT puts the step exponent of the block at SI into CX, and its shift (rounded.go) into Y4.
// It jumps to done if the exponent exceeds maxShiftedExponent. Adding 0x1ffff to the largest
// magnitude carries into the exponent if the fraction exceeds 127/128, and adding 0x08c00000
// multiplies a power of two by 1.5 * 2^17.
#define FIND_SHIFT \
	VPAND        (SI), Y7, Y0; \
	VPAND        32(SI), Y7, Y1; \
	VPAND        64(SI), Y7, Y2; \
	VPAND        96(SI), Y7, Y3; \
	VPMAXUD      Y1, Y0, Y0; \
	VPMAXUD      Y3, Y2, Y2; \
	VPMAXUD      Y2, Y0, Y0; \
	VEXTRACTI128 $1, Y0, X1; \
	VPMAXUD      X1, X0, X0; \
	VPSHUFD      $0x4e, X0, X1; \
	VPMAXUD      X1, X0, X0; \
	VPSHUFD      $0xb1, X0, X1; \
	VPMAXUD      X1, X0, X0; \
	VMOVD        X0, AX; \
	ADDL         $0x1ffff, AX; \
	SHRL         $23, AX; \
	CMPL         AX, $230; \
	JHI          done; \
	CMPL         AX, BX; \
	CMOVLCS      BX, AX; \
	LEAL         -133(AX), CX; \
	SHLL         $23, AX; \
	ADDL         $0x08c00000, AX; \
	VMOVD        AX, X4; \
	VPBROADCASTD X4, Y4

// func roundBlocksAVX2(x *float32, blocks int) int
TEXT ·roundBlocksAVX2(SB), NOSPLIT, $0-24
	MOVQ     x+0(FP), SI
	XORQ     DX, DX
	MOVL     $7, BX // the biased exponent that gives minStepExponent
	VPCMPEQD Y7, Y7, Y7
	VPSRLD   $1, Y7, Y7

block:
	FIND_SHIFT
	VADDPS       0(SI), Y4, Y0
	VSUBPS       Y4, Y0, Y0
	VMOVUPS      Y0, 0(SI)
	VADDPS       32(SI), Y4, Y1
	VSUBPS       Y4, Y1, Y1
	VMOVUPS      Y1, 32(SI)
	VADDPS       64(SI), Y4, Y2
	VSUBPS       Y4, Y2, Y2
	VMOVUPS      Y2, 64(SI)
	VADDPS       96(SI), Y4, Y3
	VSUBPS       Y4, Y3, Y3
	VMOVUPS      Y3, 96(SI)
	ADDQ         $128, SI
	INCQ         DX
	CMPQ         DX, blocks+8(FP)
	JLT          block

done:
	VZEROUPPER
	MOVQ DX, ret+16(FP)
	RET

// func encodeBlocksAVX2(x *float32, blocks int, payload *byte) int
//
// The bits of a shifted value exceed those of the shift by the value's code.
TEXT ·encodeBlocksAVX2(SB), NOSPLIT, $0-32
	MOVQ     x+0(FP), SI
	XORQ     DX, DX
	MOVL     $7, BX // the biased exponent that gives minStepExponent
	VPCMPEQD Y7, Y7, Y7
	VPSRLD   $1, Y7, Y7
	MOVQ     payload+16(FP), DI

	MOVQ      $0x0703060205010400, AX // undoes the interleaving of the packing instructions
	VMOVQ     AX, X6
	VPMOVZXBD X6, Y6

block:
	FIND_SHIFT
	VADDPS    0(SI), Y4, Y0
	VPSUBD    Y4, Y0, Y0
	VADDPS    32(SI), Y4, Y1
	VPSUBD    Y4, Y1, Y1
	VADDPS    64(SI), Y4, Y2
	VPSUBD    Y4, Y2, Y2
	VADDPS    96(SI), Y4, Y3
	VPSUBD    Y4, Y3, Y3
	VPACKSSDW Y1, Y0, Y0
	VPACKSSDW Y3, Y2, Y2
	VPACKSSWB Y2, Y0, Y0
	VPERMD    Y0, Y6, Y0
	MOVB      CX, (DI)
	VMOVDQU   Y0, 1(DI)
	ADDQ      $33, DI
	ADDQ      $128, SI
	INCQ      DX
	CMPQ      DX, blocks+8(FP)
	JLT       block

done:
	VZEROUPPER
	MOVQ DX, ret+24(FP)
	RET
