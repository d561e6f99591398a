package loops

import (
	"container/heap"
	"fmt"
	"slices"
	"sort"
	"strings"
)

// Sum adds integers.
func Sum() int {
	sum := 0
	for i := 0; i < 300000; i++ {
		sum += i*3 ^ i>>2
	}
	return sum
}

// Range iterates over slices.
func Range() int {
	list := make([]int, 1000)
	for i := range list {
		list[i] = i * 7 % 1000
	}
	sum := 0
	for range 200 {
		for i, v := range list {
			if v > i {
				sum += v
			}
		}
	}
	return sum
}

// Sieve counts primes.
func Sieve() int {
	const n = 100000
	composite := make([]bool, n+1)
	count := 0
	for i := 2; i <= n; i++ {
		if composite[i] {
			continue
		}
		count++
		for j := i * i; j <= n; j += i {
			composite[j] = true
		}
	}
	return count
}

func fib(n int) int {
	if n < 2 {
		return n
	}
	return fib(n-1) + fib(n-2)
}

// Fib calls a recursive function.
func Fib() int { return fib(20) }

type particle struct {
	x, y   int
	dx, dy int
	hits   int
}

// Fields reads and writes struct fields through pointers.
func Fields() int {
	list := []*particle{{dx: 1, dy: 2}, {dx: 3, dy: -1}, {x: 5, dx: -2, dy: 1}}
	for range 10000 {
		for _, p := range list {
			p.x += p.dx
			p.y += p.dy
			if p.x > 100 || p.x < -100 {
				p.dx = -p.dx
				p.hits++
			}
			if p.y > 100 || p.y < -100 {
				p.dy = -p.dy
				p.hits++
			}
		}
	}
	sum := 0
	for _, p := range list {
		sum += p.hits + p.x + p.y
	}
	return sum
}

type stack struct{ items []int }

func (s *stack) push(v int) { s.items = append(s.items, v) }

func (s *stack) pop() int {
	v := s.items[len(s.items)-1]
	s.items = s.items[:len(s.items)-1]
	return v
}

func (s *stack) empty() bool { return len(s.items) == 0 }

// Methods calls short methods.
func Methods() int {
	s := &stack{}
	sum := 0
	for i := range 10000 {
		s.push(i)
		if i%3 == 0 {
			sum += s.pop()
		}
	}
	for !s.empty() {
		sum ^= s.pop()
	}
	return sum
}

const text = "the quick brown fox jumps over the lazy dog and the dog does not mind the fox at all "

// Words counts words in a map.
func Words() int {
	words := strings.Fields(strings.Repeat(text, 50))
	sum := 0
	for range 20 {
		count := map[string]int{}
		for _, w := range words {
			count[w]++
		}
		for _, n := range count {
			sum += n
		}
	}
	return sum
}

// Build concatenates strings.
func Build() int {
	n := 0
	for i := range 2000 {
		s := ""
		for k := range 20 {
			s += string(rune('a' + (i+k)%26))
		}
		if s > "m" {
			n += len(s)
		}
	}
	return n
}

// Scan iterates over strings, by bytes and by runes.
func Scan() int {
	n := 0
	for range 400 {
		for i := 0; i < len(text); i++ {
			if text[i] == ' ' {
				n++
			}
		}
		for _, r := range text {
			if r == 'o' {
				n += 2
			}
		}
	}
	return n
}

// Bytes computes a checksum.
func Bytes() int {
	data := []byte(strings.Repeat(text, 20))
	var h uint32 = 2166136261
	for range 50 {
		for _, b := range data {
			h = (h ^ uint32(b)) * 16777619
		}
	}
	return int(h)
}

// Sort sorts with package sort and a comparison function.
func Sort() int {
	list := make([]int, 3000)
	seed := 1
	for i := range list {
		seed = seed * 1103515245 % 2147483647
		list[i] = seed
	}
	sort.Slice(list, func(i, j int) bool { return list[i] < list[j] })
	return list[0] + list[len(list)/2]
}

type person struct {
	name string
	age  int
}

// SortFunc runs an insertion sort with a function value.
func SortFunc() int {
	list := make([]person, 150)
	for i := range list {
		list[i] = person{name: strings.Repeat("x", i%7), age: i * 37 % 101}
	}
	insertion(list, func(a, b person) bool { return a.age < b.age || a.age == b.age && a.name < b.name })
	return list[10].age + len(list[20].name)
}

func insertion(list []person, less func(a, b person) bool) {
	for i := 1; i < len(list); i++ {
		for j := i; j > 0 && less(list[j], list[j-1]); j-- {
			list[j], list[j-1] = list[j-1], list[j]
		}
	}
}

// Closures calls closures that modify captured variables.
func Closures() int {
	sum, calls := 0, 0
	add := func(n int) {
		calls++
		sum += n
	}
	each := func(n int, f func(int)) {
		for i := range n {
			f(i)
		}
	}
	for range 20 {
		each(500, add)
	}
	return sum + calls
}

type shape interface {
	area() int
	name() string
}

type square struct{ side int }

func (s square) area() int  { return s.side * s.side }
func (square) name() string { return "square" }

type rectangle struct{ a, b int }

func (r *rectangle) area() int  { return r.a * r.b }
func (*rectangle) name() string { return "rectangle" }

// Interfaces calls interface methods.
func Interfaces() int {
	shapes := []shape{square{3}, &rectangle{2, 5}, square{1}}
	sum := 0
	for range 2000 {
		for _, s := range shapes {
			sum += s.area() + len(s.name())
		}
	}
	return sum
}

// Floats computes the Mandelbrot set.
func Floats() int {
	n := 0
	for y := -1.0; y < 1; y += 0.1 {
		for x := -2.0; x < 1; x += 0.1 {
			re, im := 0.0, 0.0
			for k := 0; k < 50 && re*re+im*im < 4; k++ {
				re, im = re*re-im*im+x, 2*re*im+y
				n++
			}
		}
	}
	return n
}

// Matrix multiplies matrices.
func Matrix() int {
	const n = 30
	a, b, c := make([][]int, n), make([][]int, n), make([][]int, n)
	for i := range a {
		a[i], b[i], c[i] = make([]int, n), make([]int, n), make([]int, n)
		for k := range a[i] {
			a[i][k], b[i][k] = i+k, i-k
		}
	}
	for i := range n {
		for j := range n {
			for k := range n {
				c[i][j] += a[i][k] * b[k][j]
			}
		}
	}
	return c[3][4] + c[n-1][n-1]
}

func clamp(v, lo, hi int) int {
	if v < lo {
		return lo
	}
	if v > hi {
		return hi
	}
	return v
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// Helpers calls short functions that only compute.
func Helpers() int {
	sum := 0
	for i := range 20000 {
		sum += clamp(i%100, 10, 60)
	}
	return sum
}

// Parse extracts numbers from a text, as scripts often do.
func Parse() int {
	line := strings.Repeat("id=17 size=20480 age=9; ", 20)
	sum := 0
	for range 20 {
		for i := 0; i < len(line); {
			if !isDigit(line[i]) {
				i++
				continue
			}
			n := 0
			for i < len(line) && isDigit(line[i]) {
				n = n*10 + int(line[i]-'0')
				i++
			}
			sum += n
		}
	}
	return sum
}

// Format prints numbers.
func Format() int {
	n := 0
	for i := range 1000 {
		n += len(fmt.Sprintf("%d: %s", i, "x"))
	}
	return n
}

// SortCompare sorts with package slices and a comparison function.
func SortCompare() int {
	list := make([]person, 1000)
	for i := range list {
		list[i].age = i * 7919 % 1009
	}
	slices.SortFunc(list, func(a, b person) int { return a.age - b.age })
	return list[0].age + list[500].age
}

// Search looks for strings in a slice.
func Search() int {
	words := strings.Fields(text)
	slices.Sort(words)
	n := 0
	for range 100 {
		if slices.Contains(words, "the") {
			n++
		}
		n += slices.IndexFunc(words, func(w string) bool { return w > "p" })
	}
	return n
}

// Remainder adds the remainders of a division by a constant, which the Go compiler turns into a
// multiplication.
func Remainder() int {
	s := 0
	for i := 0; i < 300000; i++ {
		s += i % 7
	}
	return s
}

// RemainderBesideCall is Remainder in a function that also calls a package, as a handler does.
func RemainderBesideCall() int {
	s := 0
	for i := 0; i < 300000; i++ {
		s += i % 7
	}
	return s + len(fmt.Sprint(s))
}

// Vowels ranges over the characters of a string.
func Vowels() int {
	n := 0
	for _, r := range strings.Repeat("the quick brown fox jumps over the lazy dog ", 2000) {
		if r == 'a' || r == 'e' || r == 'i' || r == 'o' || r == 'u' {
			n++
		}
	}
	return n
}

// Least takes the minimum of three integers, and the maximum of two floats.
func Least() int {
	list, sum, peak := make([]int, 20000), 0, 0.0
	for i := 2; i < len(list); i++ {
		list[i] = i * 7919 % 10007
		sum += min(list[i], list[i-1], list[i-2])
		peak = max(peak, float64(list[i])/3)
	}
	return sum + int(peak)
}

type queue []int

func (q queue) Len() int           { return len(q) }
func (q queue) Less(i, j int) bool { return q[i] < q[j] }
func (q queue) Swap(i, j int)      { q[i], q[j] = q[j], q[i] }
func (q *queue) Push(x any)        { *q = append(*q, x.(int)) }

func (q *queue) Pop() any {
	x := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return x
}

// Heap sorts with container/heap.
func Heap() int {
	q, sum := &queue{}, 0
	for i := range 1000 {
		heap.Push(q, i*7919%10007)
	}
	for i := range 1000 {
		sum += i * heap.Pop(q).(int)
	}
	return sum
}

// Iterators ranges over the iterators of slices and strings.
func Iterators() int {
	var lengths []int
	for word := range strings.FieldsSeq(strings.Repeat(text, 200)) {
		lengths = append(lengths, len(word))
	}

	sum := 0
	for n := range slices.Values(lengths) {
		sum += n
	}
	for i, n := range slices.Backward(lengths) {
		sum += i * n
	}
	return sum
}

// Unique keeps one word for each first letter, and needs a closure for each word.
func Unique() int {
	var kept []string
	for _, word := range strings.Fields(strings.Repeat(text, 50)) {
		if !slices.ContainsFunc(kept, func(k string) bool { return k[0] == word[0] }) {
			kept = append(kept, word)
		}
	}
	return len(kept)
}

// Collect appends the results of a library function.
func Collect() int {
	var upper []string
	for _, word := range strings.Fields(strings.Repeat(text, 100)) {
		upper = append(upper, strings.ToUpper(word))
	}
	return len(upper)
}

type tree struct {
	word        string
	left, right *tree
}

func (t *tree) place(word string) **tree {
	next := &t.left
	if word > t.word {
		next = &t.right
	}
	if *next == nil || word == t.word {
		return next
	}
	return (*next).place(word)
}

// Tree searches a binary tree recursively.
func Tree() int {
	root, n := &tree{word: "m"}, 0
	for _, word := range strings.Fields(strings.Repeat(text, 50)) {
		if at := root.place(word); *at == nil {
			*at = &tree{word: word}
			n++
		}
	}
	return n
}
