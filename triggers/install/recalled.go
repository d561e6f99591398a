package install

// recalled has the versions of samples that can lose data, by the Sum of their files. An
// installation does not change by itself, so its owner must be told.
var recalled = map[string]string{
	"d1166b43439e6353a2178aebbb6f7348dd866d749cef099751ae32ea62e5079c": "fetch",   // of 0.8.0
	"62bdee11437206f62ce456bb3c061444b41505d1e38efc2d7fd8fec88ff4077c": "deliver", // of 0.8.0
	"5ee79b185b7c4e156c8e4599403822cfa198dd5afb1ac179a0cb8669d455f6db": "fetch",   // of 0.9.0
	"974e68b2c42cc0699a9745a51b35de9ab302af22f7342431f4c2368dd7bfa28b": "deliver", // of 0.9.0
}

// Recalled returns the name of a sample if a function's files are a version of that sample which
// can lose data, and otherwise "".
func Recalled(function string, files map[string]string) (sample string) {
	return recalled[Sum(function, files)]
}
