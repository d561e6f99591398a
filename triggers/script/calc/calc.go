// Package calc is a small register machine for numeric functions: those that compute with numbers
// and read strings and slices of numbers. The compiler emits such a function both as bytecode and
// for the interpreter, and the worker's package rt runs the bytecode.
//
// The table of fast paths in bench/README.md has what it gains.
//
// A program can modify only slices that it has allocated. When it meets something that it has no
// instruction for, such as a panic, it can therefore stop with Fail, and the interpreter runs the
// call again from the start.
//
// Registers have 64 bits. Each call sees its own window of MaxWindow registers, which starts with
// the arguments on entry and with the results on return. Signed integers are sign-extended and
// unsigned ones zero-extended. Floating-point numbers are float64, and a bool is 0 or 1. For a
// string or slice, a register holds an index into the machine's table of them.
package calc

import (
	"bytes"
	"encoding/binary"
	"reflect"
)

// MaxWindow is the number of registers that a call can use.
const MaxWindow = 256

// Program is the bytecode of some functions and their callees.
type Program []Instr

// Instr is an instruction. A is the destination register; B and C are the operand registers.
type Instr struct {
	Do      Do
	A, B, C uint8
	To      int32 // the index of the jump target
	K       int64 // a constant, which replaces C if the opcode ends in K
}

// Do is an opcode.
type Do uint8

const (
	Fail   Do = iota
	Return    // to the caller
	Call      // To, with a window that starts at register A
	Jump      // to To
	Set       // A = K
	Move      // A = B

	Add
	AddK
	Sub
	Mul
	MulK
	DivInt // like all integer divisions, fails if C is 0
	DivUint
	RemInt
	RemUint
	And
	AndK
	Or
	OrK
	Xor
	XorK
	AndNot
	Shl
	ShlK
	ShrInt // arithmetic shift
	ShrIntK
	ShrUint
	ShrUintK
	Extend // A = B, truncated to the kind C and extended to 64 bits
	AddFloat
	SubFloat
	MulFloat
	DivFloat
	FromInt  // A = float64(B)
	FromUint // the same for unsigned numbers
	ToNumber // A = the float B, converted to the kind C

	// Len loads the length of the string or slice B. The others load or store its element C, of the
	// kind in their name, and fail if C is out of range.
	Len
	Uint8At
	Int8At
	Uint16At
	Int16At
	Uint32At
	Int32At
	Int64At // any 64-bit element
	Set8At  // element C = A
	Set16At
	Set32At
	Set64At
	Make  // A = a new slice of B elements of K bytes each
	Clear // zeroes the elements of B
	Part  // A = B[C:register To], with elements of K bytes
	Rune  // decodes string B at C: A = 1, A+1 = C, A+2 = the rune, C advances; A = 0 at the end

	// Comparisons set A to 1 or 0. The If opcodes jump to To instead.
	Equal
	Less
	LessUint
	EqualFloat
	LessFloat
	LessEqualFloat
	IfTrue  // B
	IfFalse // B
	IfEqual
	IfEqualK
	IfNotEqual
	IfNotEqualK
	IfLess
	IfLessK
	IfGreaterEqual
	IfGreaterEqualK
	IfLessUint
	IfGreaterEqualUint
	IfEqualFloat
	IfNotEqualFloat
	IfLessFloat
	IfLessEqualFloat
)

// Encode returns the program as bytes.
func (p Program) Encode() []byte {
	b, err := binary.Append(nil, binary.LittleEndian, p)
	if err != nil {
		panic(err) // cannot happen: Instr has a fixed size
	}
	return b
}

// Decode is the inverse of Encode.
func Decode(b []byte) (Program, error) {
	p := make(Program, len(b)/binary.Size(Instr{}))
	return p, binary.Read(bytes.NewReader(b), binary.LittleEndian, p)
}

// Calculable reports whether the machine supports numbers of kind k.
func Calculable(k reflect.Kind) bool {
	return k >= reflect.Bool && k <= reflect.Uintptr || k == reflect.Float64
}

// At returns the opcode that loads a slice element of kind k.
func At(k reflect.Kind) Do {
	switch k {
	case reflect.Bool, reflect.Uint8:
		return Uint8At
	case reflect.Int8:
		return Int8At
	case reflect.Uint16:
		return Uint16At
	case reflect.Int16:
		return Int16At
	case reflect.Uint32:
		return Uint32At
	case reflect.Int32:
		return Int32At
	}
	return Int64At
}

// SetAt returns the opcode that stores a slice element of kind k, and the element's size in bytes.
func SetAt(k reflect.Kind) (do Do, size int) {
	switch At(k) {
	case Uint8At, Int8At:
		return Set8At, 1
	case Uint16At, Int16At:
		return Set16At, 2
	case Uint32At, Int32At:
		return Set32At, 4
	}
	return Set64At, 8
}
