package login_test

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"math/big"
	"net"
	"slices"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// A cheapTLS is a client of TLS 1.3 (RFC 8446) for crowds that share the broker's processors, where crypto/tls would take a third of them.
// It costs the server as much as any client with P-256 and a certificate, but multiplies no point itself: the secret of its key share and
// the nonce of its signature are 1, and it verifies nothing. So it has no security at all.
type cheapTLS struct {
	net.Conn
	transcript hash.Hash
	in, out    trafficKeys
	unread     []byte
}

// The types of records and of handshake messages.
const (
	changeCipherSpec, handshakeRecord, applicationData         = 20, 22, 23
	clientHello, certificateMessage, certificateVerify, finish = 1, 11, 15, 20
)

var (
	curve     = elliptic.P256().Params()
	keyShare  = []byte{0, 23, 0, 65, 4} // secp256r1, and the head of its point
	noSecret  = make([]byte, sha256.Size)
	emptyHash = sha256.New().Sum(nil)
)

// shakeHands returns a socket inside TLS.
func shakeHands(socket net.Conn, own *tls.Certificate) (net.Conn, error) {
	c := &cheapTLS{Conn: socket, transcript: sha256.New()}
	hello := c.message(clientHello, []byte{3, 3}, noSecret, []byte{0, 0, 2, 0x13, 1, 1, 0}, sized(2, // TLS_AES_128_GCM_SHA256
		[]byte{0, 43, 0, 3, 2, 3, 4},     // supported_versions
		[]byte{0, 10, 0, 4, 0, 2, 0, 23}, // supported_groups
		[]byte{0, 13, 0, 4, 0, 2, 4, 3},  // signature_algorithms
		[]byte{0, 51}, sized(2, sized(2, keyShare, curve.Gx.Bytes(), curve.Gy.Bytes()))))
	if _, err := socket.Write(slices.Concat([]byte{handshakeRecord, 3, 3}, sized(2, hello))); err != nil {
		return nil, err
	}
	answer, err := c.readRecord(handshakeRecord)
	if err != nil {
		return nil, err
	}
	c.transcript.Write(answer)
	_, point, ok := bytes.Cut(answer, keyShare)
	if !ok {
		return nil, errors.New("the server's hello has no key share")
	}
	secret := nextSecret(process.Must(hkdf.Extract(sha256.New, noSecret, nil)), point[:sha256.Size])
	c.changeKeys(secret, "hs", c.transcript.Sum(nil))
	for answer[0] != finish { // crypto/tls sends a record for each message
		if answer, err = c.readRecord(handshakeRecord); err != nil {
			return nil, err
		}
		c.transcript.Write(answer)
	}
	soFar := c.transcript.Sum(nil)
	flight := c.message(certificateMessage, []byte{0}, sized(3, sized(3, own.Certificate[0]), sized(2)))
	flight = append(flight, c.message(certificateVerify, []byte{4, 3}, sized(2, c.sign(own.PrivateKey.(*ecdsa.PrivateKey))))...)
	proof := hmac.New(sha256.New, expand(c.out.secret, "finished", nil, sha256.Size))
	proof.Write(c.transcript.Sum(nil))
	err = c.writeRecord(handshakeRecord, append(flight, c.message(finish, proof.Sum(nil))...))
	c.changeKeys(nextSecret(secret, noSecret), "ap", soFar)
	return c, err
}

// sized returns parts behind their length, which takes some bytes.
func sized(lengthBytes int, parts ...[]byte) []byte {
	content := slices.Concat(parts...)
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(content)))[4-lengthBytes:], content...)
}

// message returns a handshake message, which it adds to the transcript.
func (c *cheapTLS) message(kind byte, parts ...[]byte) []byte {
	m := append([]byte{kind}, sized(3, parts...)...)
	c.transcript.Write(m)
	return m
}

// sign returns the signature of the transcript (§4.4.3).
func (c *cheapTLS) sign(key *ecdsa.PrivateKey) []byte {
	digest := sha256.Sum256(c.transcript.Sum(append(bytes.Repeat([]byte{' '}, 64), "TLS 1.3, client CertificateVerify\x00"...)))
	s := new(big.Int).SetBytes(process.Must(key.Bytes()))
	s.Mul(s, curve.Gx).Add(s, new(big.Int).SetBytes(digest[:])).Mod(s, curve.N)
	return process.Must(asn1.Marshal([]*big.Int{curve.Gx, s}))
}

// expand is HKDF-Expand-Label (§7.1).
func expand(secret []byte, label string, context []byte, length int) []byte {
	info := slices.Concat([]byte{0, byte(length)}, sized(1, []byte("tls13 "+label)), sized(1, context))
	return process.Must(hkdf.Expand(sha256.New, secret, string(info), length))
}

func nextSecret(secret, input []byte) []byte {
	return process.Must(hkdf.Extract(sha256.New, input, expand(secret, "derived", emptyHash, sha256.Size)))
}

// trafficKeys protect the records of one direction.
type trafficKeys struct {
	secret, iv []byte
	aead       cipher.AEAD
	records    byte // enough for a login
}

func (c *cheapTLS) changeKeys(secret []byte, phase string, transcript []byte) {
	for sender, k := range map[string]*trafficKeys{"c": &c.out, "s": &c.in} {
		own := expand(secret, sender+" "+phase+" traffic", transcript, sha256.Size)
		aead := process.Must(cipher.NewGCM(process.Must(aes.NewCipher(expand(own, "key", nil, 16)))))
		*k = trafficKeys{secret: own, iv: expand(own, "iv", nil, aead.NonceSize()), aead: aead}
	}
}

func (k *trafficKeys) nextNonce() []byte {
	nonce := slices.Clone(k.iv)
	nonce[len(nonce)-1] ^= k.records
	k.records++
	return nonce
}

// readRecord returns the content of the next record, which must be of a type.
func (c *cheapTLS) readRecord(want byte) (content []byte, err error) {
	head := make([]byte, 5)
	for kind := byte(changeCipherSpec); kind != want; {
		if kind != changeCipherSpec {
			return nil, fmt.Errorf("a record of type %d, with %x", kind, content)
		}
		if _, err = io.ReadFull(c.Conn, head); err != nil {
			return nil, err
		}
		kind, content = head[0], make([]byte, binary.BigEndian.Uint16(head[3:]))
		if _, err = io.ReadFull(c.Conn, content); err != nil {
			return nil, err
		}
		if kind == applicationData {
			if content, err = c.in.aead.Open(content[:0], c.in.nextNonce(), content, head); err != nil {
				return nil, err
			}
			kind, content = content[len(content)-1], content[:len(content)-1]
		}
	}
	return content, nil
}

func (c *cheapTLS) writeRecord(kind byte, content []byte) error {
	head := binary.BigEndian.AppendUint16([]byte{applicationData, 3, 3}, uint16(len(content)+1+c.out.aead.Overhead()))
	_, err := c.Conn.Write(c.out.aead.Seal(slices.Clone(head), c.out.nextNonce(), slices.Concat(content, []byte{kind}), head))
	return err
}

func (c *cheapTLS) Write(p []byte) (int, error) { return len(p), c.writeRecord(applicationData, p) }

func (c *cheapTLS) Read(p []byte) (n int, err error) {
	if len(c.unread) == 0 {
		c.unread, err = c.readRecord(applicationData)
	}
	n = copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, err
}
