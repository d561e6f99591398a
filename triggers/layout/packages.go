package layout

// addPackages adds the packages that the Go files in f.Paths import, and records their folders in
// s.packages. Functions have no packages of their own yet.
func (s *search) addPackages(f *Function) error { return nil }
