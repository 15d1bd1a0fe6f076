// SPDX-License-Identifier: Apache-2.0

#include "textflag.h"

// SPREAD fills a vector with the low byte of AX.
#define SPREAD(x, y) VMOVD AX, x; VPBROADCASTB x, y

#define STOP_BYTES \
	MOVL $0x20, AX; SPREAD(X0, Y0); \
	MOVL $0x22, AX; SPREAD(X1, Y1); \
	MOVL $0x5c, AX; SPREAD(X2, Y2)

// STOPS sets a bit of AX for each byte of Y3 that is not plain. One signed comparison finds control bytes and those that are not ASCII.
#define STOPS \
	VPCMPGTB  Y3, Y0, Y4; \
	VPCMPEQB  Y3, Y1, Y5; \
	VPCMPEQB  Y3, Y2, Y6; \
	VPOR      Y4, Y5, Y4; \
	VPOR      Y4, Y6, Y4; \
	VPMOVMSKB Y4, AX

// func skipToPair(x, y []byte, a, b byte) int
TEXT ·skipToPair(SB), NOSPLIT, $0-64
	MOVQ    x_base+0(FP), SI
	MOVQ    x_len+8(FP), CX
	MOVQ    y_base+24(FP), DI
	MOVBLZX a+48(FP), AX
	SPREAD(X0, Y0)
	MOVBLZX b+49(FP), AX
	SPREAD(X1, Y1)
	SUBQ    $32, CX
	MOVQ    $-32, DX

next:
	ADDQ      $32, DX
	CMPQ      DX, CX
	JGT       out
	VPCMPEQB  (SI)(DX*1), Y0, Y2
	VPCMPEQB  (DI)(DX*1), Y1, Y3
	VPAND     Y2, Y3, Y2
	VPMOVMSKB Y2, AX
	TESTL     AX, AX
	JZ        next
	TZCNTL    AX, AX
	ADDQ      AX, DX

out:
	MOVQ DX, ret+56(FP)
	VZEROUPPER
	RET

// func flipCase(dst, src []byte, first byte) int
TEXT ·flipCase(SB), NOSPLIT, $0-64
	MOVQ    dst_base+0(FP), DI
	MOVQ    src_base+24(FP), SI
	MOVQ    src_len+32(FP), CX
	MOVBLZX first+48(FP), AX
	DECL    AX
	SPREAD(X0, Y0)              // before the first letter
	ADDL    $27, AX
	SPREAD(X1, Y1)              // behind the last
	MOVL    $0x20, AX
	SPREAD(X2, Y2)
	SUBQ    $32, CX
	XORL    DX, DX

next:
	CMPQ      DX, CX
	JGT       out
	VMOVDQU   (SI)(DX*1), Y3
	VPMOVMSKB Y3, AX
	TESTL     AX, AX
	JNZ       out
	VPCMPGTB  Y0, Y3, Y4
	VPCMPGTB  Y3, Y1, Y5
	VPAND     Y4, Y5, Y4
	VPAND     Y4, Y2, Y4
	VPXOR     Y4, Y3, Y3
	VMOVDQU   Y3, (DI)(DX*1)
	ADDQ      $32, DX
	JMP       next

out:
	MOVQ DX, ret+56(FP)
	VZEROUPPER
	RET

// func skipPlain(text []byte) int
TEXT ·skipPlain(SB), NOSPLIT, $0-32
	MOVQ text_base+0(FP), SI
	MOVQ text_len+8(FP), CX
	STOP_BYTES
	SUBQ $32, CX
	MOVQ $-32, DX

next:
	ADDQ    $32, DX
	CMPQ    DX, CX
	JGT     out
	VMOVDQU (SI)(DX*1), Y3
	STOPS
	TESTL   AX, AX
	JZ      next
	TZCNTL  AX, AX
	ADDQ    AX, DX

out:
	MOVQ DX, ret+24(FP)
	VZEROUPPER
	RET

// func readQuoted(buf []byte, cursors []Cursor, spans []Span) int
// It looks at two vectors a turn: most texts end in the first turn, so that the branch is predicted.
TEXT ·readQuoted(SB), NOSPLIT, $0-80
	MOVQ buf_base+0(FP), SI
	MOVQ buf_len+8(FP), R8
	MOVQ cursors_base+24(FP), DI
	MOVQ spans_base+48(FP), R9
	STOP_BYTES
	SUBQ $64, R8
	XORL CX, CX

cursor:
	CMPQ CX, cursors_len+32(FP)
	JGE  out
	MOVL (DI), BX               // At
	MOVL 4(DI), R10             // End
	MOVL 8(DI), R11             // Row
	CMPQ R10, R8
	JGT  out
	CMPQ BX, R10
	JGE  out
	CMPQ R11, spans_len+56(FP)
	JGE  out
	CMPB (SI)(BX*1), $0x22
	JNE  out
	INCQ BX
	LEAQ -64(BX), DX

scan:
	ADDQ    $64, DX
	CMPQ    DX, R10
	JGE     out
	VMOVDQU (SI)(DX*1), Y3
	STOPS
	MOVL    AX, R12
	VMOVDQU 32(SI)(DX*1), Y3
	STOPS
	SHLQ    $32, AX
	ORQ     R12, AX
	JZ      scan
	TZCNTQ  AX, AX
	ADDQ    AX, DX
	CMPQ    DX, R10
	JGE     out
	CMPB    (SI)(DX*1), $0x22
	JNE     out
	LEAL    1(DX), AX
	MOVL    AX, (DI)
	SUBL    BX, DX
	MOVL    BX, (R9)(R11*8)
	MOVL    DX, 4(R9)(R11*8)
	ADDQ    $12, DI
	INCQ    CX
	JMP     cursor

out:
	MOVQ CX, ret+72(FP)
	VZEROUPPER
	RET

// func copySpans(dst, src []byte, spans []Span, offsets []int32, at int) (done, end int)
TEXT ·copySpans(SB), NOSPLIT, $0-120
	MOVQ dst_base+0(FP), DI
	MOVQ dst_len+8(FP), R11
	MOVQ src_base+24(FP), SI
	MOVQ src_len+32(FP), R10
	MOVQ spans_base+48(FP), R8
	MOVQ offsets_base+72(FP), R9
	MOVQ at+96(FP), DX
	SUBQ $32, R10
	SUBQ $32, R11
	XORL CX, CX

span:
	CMPQ CX, spans_len+56(FP)
	JGE  out
	MOVL (R8)(CX*8), AX       // Begin
	MOVL 4(R8)(CX*8), BX      // Size
	LEAQ (AX)(BX*1), R12
	CMPQ R12, R10
	JGT  out
	MOVQ R11, R12
	SUBQ BX, R12
	CMPQ DX, R12
	JGT  out
	MOVL DX, (R9)(CX*4)
	ADDQ SI, AX
	LEAQ (DI)(DX*1), R12
	ADDQ BX, DX
	INCQ CX

move:
	VMOVDQU (AX), Y0
	VMOVDQU Y0, (R12)
	ADDQ    $32, AX
	ADDQ    $32, R12
	SUBQ    $32, BX
	JGT     move
	JMP     span

out:
	MOVQ CX, done+104(FP)
	MOVQ DX, end+112(FP)
	VZEROUPPER
	RET

// func copyLines(dst, src []byte, offsets, ends []int32, at, longest int) int
TEXT ·copyLines(SB), NOSPLIT, $0-120
	MOVQ dst_base+0(FP), DI
	MOVQ dst_len+8(FP), R11
	MOVQ src_base+24(FP), SI
	MOVQ src_len+32(FP), R10
	MOVQ offsets_base+48(FP), R8
	MOVQ ends_base+72(FP), R9
	MOVQ at+96(FP), DX           // place in dst
	XORL BX, BX                  // place in src
	MOVL $0x0a, AX
	SPREAD(X0, Y0)
	SUBQ $64, R10
	SUBQ $64, R11
	XORL CX, CX

line:
	CMPQ CX, offsets_len+56(FP)
	JGE  out
	MOVQ BX, R12                // where the line begins

move:
	CMPQ      BX, R10
	JGT       out
	CMPQ      DX, R11
	JGT       out
	VMOVDQU   (SI)(BX*1), Y1
	VMOVDQU   32(SI)(BX*1), Y2
	VMOVDQU   Y1, (DI)(DX*1)
	VMOVDQU   Y2, 32(DI)(DX*1)
	ADDQ      $64, BX
	ADDQ      $64, DX
	VPCMPEQB  Y0, Y1, Y1
	VPCMPEQB  Y0, Y2, Y2
	VPMOVMSKB Y1, R13
	VPMOVMSKB Y2, AX
	SHLQ      $32, AX
	ORQ       R13, AX
	JZ        move
	TZCNTQ    AX, AX
	LEAQ      -64(BX)(AX*1), BX
	LEAQ      -64(DX)(AX*1), DX
	CMPB      (SI)(R12*1), $0x20
	JLS       out
	MOVQ      BX, AX
	SUBQ      R12, AX
	CMPQ      AX, longest+104(FP)
	JGT       out
	CMPB      -1(SI)(BX*1), $0x0d
	JNE       note
	DECQ      DX

note:
	INCQ BX
	MOVL DX, (R8)(CX*4)
	MOVL BX, (R9)(CX*4)
	INCQ CX
	JMP  line

out:
	MOVQ CX, ret+112(FP)
	VZEROUPPER
	RET

// func prefetch(b []byte)
TEXT ·prefetch(SB), NOSPLIT, $0-24
	MOVQ b_base+0(FP), SI
	MOVQ b_len+8(FP), CX

next:
	PREFETCHT1 (SI)
	ADDQ       $64, SI
	SUBQ       $64, CX
	JGT        next
	RET

// BRACES sets a bit of r for each brace of the vector at DX+offset.
#define BRACES(offset, r) \
	VMOVDQU   offset(SI)(DX*1), Y2; \
	VPCMPEQB  Y2, Y0, Y3; \
	VPCMPEQB  Y2, Y1, Y2; \
	VPOR      Y2, Y3, Y2; \
	VPMOVMSKB Y2, r

// func splitObjects(buf []byte, out []Cursor, at, end, row int) int
TEXT ·splitObjects(SB), NOSPLIT, $0-80
	MOVQ    buf_base+0(FP), SI
	MOVQ    buf_len+8(FP), R8
	MOVQ    out_base+24(FP), DI
	MOVQ    at+48(FP), R10      // where the object in work begins
	MOVQ    end+56(FP), R9
	MOVL    $0x7b, AX
	SPREAD(X0, Y0)
	MOVL    $0x7d, AX
	SPREAD(X1, Y1)
	SUBQ    $68, R8             // two vectors, and what follows a brace
	CMPQ    R8, R9
	CMOVQGT R9, R8
	LEAQ    -64(R10), DX
	XORL    R11, R11            // minus the number of open braces
	XORL    R12, R12

next:
	ADDQ $64, DX
	CMPQ DX, R8
	JGT  out
	BRACES(0, AX)
	BRACES(32, BX)
	SHLQ $32, BX
	ORQ  BX, AX

brace:
	TESTQ   AX, AX
	JZ      next
	TZCNTQ  AX, BX
	LEAQ    -1(AX), CX
	ANDQ    CX, AX
	ADDQ    DX, BX
	MOVBLZX (SI)(BX*1), CX
	SUBQ    $0x7c, CX           // the byte between both braces
	ADDQ    CX, R11
	JNZ     brace
	INCQ    BX
	CMPQ    BX, R9
	JGT     out
	MOVQ    row+64(FP), CX
	ADDQ    R12, CX
	MOVL    R10, (DI)
	MOVL    BX, 4(DI)
	MOVL    CX, 8(DI)
	ADDQ    $12, DI
	INCQ    R12
	CMPQ    R12, out_len+32(FP)
	JGE     out
	MOVL    (SI)(BX*1), CX
	LEAQ    1(BX), R10
	CMPW    CX, $0x7b2c         // comma, brace
	JEQ     brace
	INCQ    R10
	ANDL    $0xffffff, CX
	CMPL    CX, $0x7b202c       // comma, blank, brace
	JEQ     brace

out:
	MOVQ R12, ret+72(FP)
	VZEROUPPER
	RET

// One checksum runs over whole words, whatever the ends. Each result adds the last 0 to 7 bytes to a
// copy of it, without branches, so that the next word does not wait for them.
//
// func prefixChecksums(sums []uint32, text []byte, ends []int32, crc uint32) int
TEXT ·prefixChecksums(SB), NOSPLIT, $0-88
	MOVQ sums_base+0(FP), DI
	MOVQ text_base+24(FP), SI
	MOVQ text_len+32(FP), R8
	MOVQ ends_base+48(FP), R9
	MOVQ ends_len+56(FP), R10
	MOVL crc+72(FP), AX
	NOTL AX
	SUBQ $8, R8                // the last offset at which a word can be read
	XORL BX, BX                // results so far
	XORL CX, CX                // AX covers text[:CX]

nextEnd:
	CMPQ    BX, R10
	JGE     checked
	MOVLQSX (R9)(BX*4), DX
	CMPQ    DX, CX
	JLT     checked
	CMPQ    DX, R8
	JGT     checked
	MOVQ    DX, R11
	ANDQ    $-8, R11
	CMPQ    CX, R11
	JGE     lastBytes

wholeWord:
	CRC32Q (SI)(CX*1), AX
	ADDQ   $8, CX
	CMPQ   CX, R11
	JLT    wholeWord

lastBytes:
	MOVL    AX, R12
	MOVL    AX, R13
	CRC32L  (SI)(CX*1), R13
	TESTQ   $4, DX
	CMOVLNE R13, R12
	MOVQ    DX, R11
	ANDQ    $-4, R11
	MOVL    R12, R13
	CRC32W  (SI)(R11*1), R13
	TESTQ   $2, DX
	CMOVLNE R13, R12
	MOVQ    DX, R11
	ANDQ    $-2, R11
	MOVL    R12, R13
	CRC32B  (SI)(R11*1), R13
	TESTQ   $1, DX
	CMOVLNE R13, R12
	NOTL    R12
	MOVL    R12, (DI)(BX*4)
	INCQ    BX
	JMP     nextEnd

checked:
	MOVQ BX, ret+80(FP)
	RET

// From offset n, alignRight is the shuffle that moves the first n bytes of a vector to its end.
DATA  alignRight<>+0(SB)/8, $0x8080808080808080
DATA  alignRight<>+8(SB)/8, $0x8080808080808080
DATA  alignRight<>+16(SB)/8, $0x0706050403020100
DATA  alignRight<>+24(SB)/8, $0x0f0e0d0c0b0a0908
GLOBL alignRight<>(SB), RODATA|NOPTR, $32

// REPEAT fills a half vector with 32 bits.
#define REPEAT(bits, x) MOVL bits, AX; VMOVD AX, x; VPBROADCASTD x, x

// func readIntegers(buf []byte, cursors []Cursor, out []uint64) int
TEXT ·readIntegers(SB), NOSPLIT, $0-80
	MOVQ buf_base+0(FP), SI
	MOVQ buf_len+8(FP), R8
	MOVQ cursors_base+24(FP), DI
	MOVQ cursors_len+32(FP), R12
	MOVQ out_base+48(FP), R9
	MOVQ out_len+56(FP), R13
	LEAQ alignRight<>(SB), R10
	REPEAT($0x30303030, X0)
	REPEAT($0x09090909, X1)
	REPEAT($0x010a010a, X5)    // 10 and 1
	REPEAT($0x00010064, X6)    // 100 and 1
	REPEAT($0x00012710, X7)    // 10,000 and 1
	SUBQ $16, R8
	XORL CX, CX

cursor:
	CMPQ      CX, R12
	JGE       out
	MOVL      (DI), BX          // At
	MOVL      8(DI), R11        // Row
	CMPQ      BX, R8
	JGT       out
	CMPQ      R11, R13
	JGE       out
	VMOVDQU   (SI)(BX*1), X3
	VPSUBB    X0, X3, X3
	VPMINUB   X1, X3, X4
	VPCMPEQB  X3, X4, X4
	VPMOVMSKB X4, AX
	NOTL      AX
	TZCNTL    AX, AX            // the number of digits
	LEAL      -1(AX), DX
	CMPL      DX, $15
	JCC       out
	CMPB      (SI)(BX*1), $0x30
	JNE       follows
	TESTL     DX, DX
	JNZ       out

follows:
	ADDQ       AX, BX
	MOVBLZX    (SI)(BX*1), DX
	CMPL       DX, $0x2e
	JEQ        out
	ORL        $0x20, DX
	CMPL       DX, $0x65
	JEQ        out
	VPSHUFB    (R10)(AX*1), X3, X3
	VPMADDUBSW X5, X3, X3
	VPMADDWD   X6, X3, X3
	VPACKUSDW  X3, X3, X3
	VPMADDWD   X7, X3, X3          // two numbers of eight digits
	VMOVQ      X3, AX
	MOVL       AX, DX
	SHRQ       $32, AX
	IMUL3Q     $100000000, DX, DX
	ADDQ       DX, AX
	MOVQ       AX, (R9)(R11*8)
	MOVL       BX, (DI)
	ADDQ       $12, DI
	INCQ       CX
	JMP        cursor

out:
	MOVQ CX, ret+72(FP)
	RET
