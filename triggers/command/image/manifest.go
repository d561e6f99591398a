package image

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"
	oci "github.com/opencontainers/image-spec/specs-go/v1"
)

const (
	dockerManifest   = "manifest.json"
	dockerConfigType = "application/vnd.docker.container.image.v1+json"

	maxManifests = 256 // of all platforms, with indexes and attestations
)

var errSeveralImages = fault("the archive has several images; " +
	"save only one, with its tag: `docker save -o FILE IMAGE:TAG`")

// digestName matches the names that tools give a document after its digest.
var digestName = regexp.MustCompile(`^(?:blobs/sha256/|sha256:)?([0-9a-f]{64})(?:\.json)?$`)

// A candidate is an image of which the archive has all parts.
type candidate struct {
	config      Config
	os, variant string
	layers      []*member
}

// lacking is the name of a member that the archive does not have.
type lacking string

func (l lacking) Error() string { return fmt.Sprintf("it lacks %.100q", string(l)) }

// A search finds the images of an archive. Docker lists all platforms of an image, but saves only
// those that it has pulled, so an incomplete image is an error only if there is no other. A damaged
// image is one only if no image for this machine is whole.
type search struct {
	members
	found     map[string]*candidate // by the digest of the configuration
	lacks     error                 // the first
	damage    error                 // the first
	manifests int
}

// choose returns the archive's image: the one for this machine, or else the only one.
func (ms members) choose() (*candidate, error) {
	s := &search{members: ms, found: map[string]*candidate{}}
	switch {
	case ms[dockerManifest] != nil || ms[oci.ImageIndexFile] != nil:
	case ms.isExport():
		return nil, errExport
	default:
		return nil, errNoManifest
	}

	// Since version 25, Docker writes both lists.
	if ms[dockerManifest] != nil {
		if err := s.tolerate(s.addDocker()); err != nil {
			return nil, err
		}
	}
	if ms[oci.ImageIndexFile] != nil {
		if err := s.tolerate(s.addOCI(oci.ImageIndexFile)); err != nil {
			return nil, err
		}
	}

	var linux, native []*candidate
	for _, c := range s.found {
		if c.os == "linux" {
			linux = append(linux, c)
		}
		if c.os == "linux" && c.config.Architecture == runtime.GOARCH {
			native = append(native, c)
		}
	}

	switch {
	case len(native) > 0:
		// The lowest variant, such as v1 of amd64, runs on every processor.
		slices.SortFunc(native, func(a, b *candidate) int { return cmp.Compare(a.variant, b.variant) })
		if len(native) > 1 && native[0].variant == native[1].variant {
			return nil, errSeveralImages
		}
		return native[0], nil
	case s.damage != nil:
		return nil, s.damage
	case len(linux) == 1:
		return linux[0], nil
	case len(linux) > 1:
		return nil, faultf("the archive has several images, and none for linux/%s; "+
			"save only one: `docker save --platform PLATFORM -o FILE IMAGE:TAG`", runtime.GOARCH)
	case s.lacks != nil:
		return nil, damaged("%v", s.lacks)
	}
	return nil, faultf("the archive has no image for Linux; pull or build one with "+
		"`--platform linux/%s`, and save it with `docker save`", runtime.GOARCH)
}

// tolerate notes what is wrong with one image, and returns other errors.
func (s *search) tolerate(err error) error {
	switch _, isLacking := errors.AsType[lacking](err); {
	case isLacking:
		s.lacks = cmp.Or(s.lacks, err)
	case errors.Is(err, ErrInvalid) && err != errSeveralImages:
		s.damage = cmp.Or(s.damage, err)
	default:
		return err
	}
	return nil
}

func (s *search) addDocker() error {
	var images []struct {
		Config string
		Layers []string
	}
	if err := s.decode(dockerManifest, &images); err != nil {
		return err
	}
	if len(images) > maxManifests {
		return errSeveralImages
	}

	for _, image := range images {
		if err := s.tolerate(s.add(clean(image.Config), image.Layers)); err != nil {
			return err
		}
	}
	return nil
}

// addOCI adds the images of an index or a manifest.
func (s *search) addOCI(name string) error {
	s.manifests++
	if s.manifests > maxManifests {
		return errSeveralImages
	}

	// An oci.Descriptor takes forty times the memory of its shortest text.
	type reference struct{ Digest digest.Digest }
	var document struct {
		Config            oci.Descriptor
		Manifests, Layers []reference
	}
	if err := s.decode(name, &document); err != nil {
		return err
	}

	if t := document.Config.MediaType; t == oci.MediaTypeImageConfig || t == dockerConfigType {
		var layers []string
		for _, layer := range document.Layers {
			layers = append(layers, blobName(layer.Digest))
		}
		return s.add(blobName(document.Config.Digest), layers)
	}

	if len(document.Manifests) > maxManifests {
		return errSeveralImages
	}
	for _, manifest := range document.Manifests {
		if err := s.tolerate(s.addOCI(blobName(manifest.Digest))); err != nil {
			return err
		}
	}
	return nil
}

func blobName(d digest.Digest) string {
	return oci.ImageBlobsDir + "/" + strings.Replace(string(d), ":", "/", 1)
}

// add checks an image's layers against its configuration, and adds the image.
func (s *search) add(configName string, layers []string) error {
	var image struct { // an oci.Image without its dates, which some builders misspell
		oci.Platform
		Config oci.ImageConfig
		RootFS oci.RootFS
	}
	if err := s.decode(configName, &image); err != nil {
		return err
	}
	if image.OS == "unknown" {
		return nil // an attestation of buildx
	}
	if len(layers) != len(image.RootFS.DiffIDs) {
		return damaged("its manifest lists %d layers, and its configuration %d",
			len(layers), len(image.RootFS.DiffIDs))
	}

	c := &candidate{os: cmp.Or(image.OS, "linux"), variant: image.Variant, config: configOf(image.Architecture, &image.Config)}
	for i, name := range layers {
		layer, err := s.open(clean(name))
		if err != nil {
			return err
		}
		if layer.diffID == "" || layer.diffID != string(image.RootFS.DiffIDs[i]) {
			return damaged("the layer %.100q does not match its SHA-256 digest", name)
		}
		c.layers = append(c.layers, layer)
	}

	// One image may be listed twice, and its configuration may have two names.
	config, err := s.open(configName)
	if err != nil {
		return err
	}
	s.found[fmt.Sprintf("%x", sha256.Sum256(config.document))] = c
	return nil
}

// open returns a member, and follows links among members.
func (ms members) open(name string) (*member, error) {
	for range maxSymlinks {
		m := ms[name]
		if m == nil {
			return nil, lacking(name)
		}
		if m.link == "" {
			return m, m.fault
		}
		name = m.link
	}
	return nil, damaged("the link %.100q leads in a circle", name)
}

func (ms members) decode(name string, v any) error {
	m, err := ms.open(name)
	if err != nil {
		return err
	}

	if match := digestName.FindStringSubmatch(name); match != nil {
		if match[1] != fmt.Sprintf("%x", sha256.Sum256(m.document)) {
			return damaged("%q does not match its SHA-256 digest", name)
		}
	}
	if err := json.Unmarshal(m.document, v); err != nil {
		return damaged("%.100q is unreadable (%.200v)", name, err)
	}
	return nil
}
