package trust

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"

	"github.com/wakefs/wakefs/fs"
)

// Seal encrypts b so that only the nodes of this file system can read it. It saves the authority
// first, because the data cannot be decrypted without its key.
func (a *Authority) Seal(what string, b []byte) ([]byte, error) {
	gcm, err := a.cipher(what)
	if err != nil {
		return nil, err
	}
	if err := a.write(); err != nil {
		return nil, err
	}
	nonce := make([]byte, gcm.NonceSize())
	_, _ = rand.Read(nonce) // never fails
	return gcm.Seal(nonce, nonce, b, []byte(what)), nil
}

// Unseal decrypts the output of Seal. It returns KindCorrupt if the data is corrupt or was sealed
// by another authority.
func (a *Authority) Unseal(what string, sealed []byte) ([]byte, error) {
	gcm, err := a.cipher(what)
	if err != nil {
		return nil, err
	}
	n := gcm.NonceSize()
	if len(sealed) < n {
		return nil, fs.Errorf("unseal", fs.KindCorrupt, what, "the encrypted data is truncated")
	}
	b, err := gcm.Open(nil, sealed[:n], sealed[n:], []byte(what))
	if err != nil {
		return nil, fs.Errorf("unseal", fs.KindCorrupt, what,
			"it was encrypted with a different key than the one in %s; restore that file, or set the value again",
			file)
	}
	return b, nil
}

func (a *Authority) cipher(what string) (cipher.AEAD, error) {
	key, err := hkdf.Key(sha256.New, a.Key, nil, "wakefs seal "+what, 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}
