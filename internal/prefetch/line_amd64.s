//go:build !purego

#include "textflag.h"

// func loadLine(p unsafe.Pointer)
TEXT ·loadLine(SB), NOSPLIT, $0-8
	MOVQ       p+0(FP), AX
	PREFETCHT0 (AX)
	RET
