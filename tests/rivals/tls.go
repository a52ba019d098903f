// TLS for the engine's connections, and the one certificate that all servers present.
//
// The client decides the terms, so they are the same for every server: TLS 1.3, X25519, an ECDSA P-256
// certificate, and a full handshake each time. It keeps no sessions, so none can be resumed.

package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"io"
	"iter"
	"net"
	"sync"
	"syscall"
	"time"
)

type Certificate struct {
	certPEM, keyPEM string
	client          *tls.Config // trusts this certificate only
}

var certificate = sync.OnceValue(func() Certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(err)
	fields := &x509.Certificate{DNSNames: []string{"localhost"}, Subject: pkix.Name{CommonName: "localhost"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(0, 3, 0)}
	certDER, err := x509.CreateCertificate(rand.Reader, fields, fields, key.Public(), key)
	must(err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	must(err)
	certPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certDER})
	return Certificate{
		certPEM: string(certPEM),
		keyPEM:  string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})),
		client:  trusting(certPEM),
	}
})

func trusting(certPEM []byte) *tls.Config {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certPEM)
	return &tls.Config{RootCAs: roots, ServerName: "localhost", MinVersion: tls.VersionTLS13,
		CurvePreferences: []tls.CurveID{tls.X25519}, SessionTicketsDisabled: true}
}

// useTLS makes the system's clients speak TLS, and returns the files for its servers.
func (s *System) useTLS() (cert, key string) {
	s.tls = certificate().client
	return s.file("cert.pem", certificate().certPEM), s.file("key.pem", certificate().keyPEM)
}

// Session runs crypto/tls over two buffers, so that the engine keeps the socket.
type Session struct {
	net.Conn // nil: crypto/tls calls only Read and Write here
	tls      *tls.Conn
	received []byte // ciphertext that crypto/tls has not read yet
	unsent   []byte // ciphertext that the socket has not taken yet

	// A handshake of crypto/tls cannot be repeated after a short read, so it runs as a coroutine.
	suspend func(error) bool // nil after the handshake
	resume  func() (error, bool)
	stop    func()
}

// errWouldBlock is temporary, so crypto/tls keeps a partial record and lets us read again.
var errWouldBlock net.Error = syscall.EAGAIN

func newSession(config *tls.Config) *Session {
	s := &Session{}
	s.tls = tls.Client(s, config)
	s.resume, s.stop = iter.Pull(func(yield func(error) bool) {
		s.suspend = yield
		if err := s.tls.Handshake(); err != nil && s.suspend != nil {
			yield(err)
		}
		s.suspend = nil
	})
	return s
}

func (s *Session) Read(p []byte) (int, error) {
	for len(s.received) == 0 {
		if s.suspend == nil {
			return 0, errWouldBlock
		}
		if !s.suspend(nil) {
			s.suspend = nil
			return 0, net.ErrClosed
		}
	}
	n := copy(p, s.received)
	s.received = s.received[n:]
	return n, nil
}

func (s *Session) Write(p []byte) (int, error) {
	s.unsent = append(s.unsent, p...)
	return len(p), nil
}

// shakeHands continues the handshake, and returns whether it is complete.
func (e *Engine) shakeHands(c *Conn) bool {
	err, suspended := c.session.resume()
	if err != nil {
		e.lost(c, "TLS: "+err.Error())
		return false
	}
	e.queueFlush(c)
	if suspended {
		return false
	}
	e.cipher = tls.CipherSuiteName(c.session.tls.ConnectionState().CipherSuite)
	e.begin(c)
	return true
}

// decrypt replaces the n bytes of ciphertext at the start of buf by all the plaintext that is complete,
// and returns its length. buf must have room for a record beyond them.
func (e *Engine) decrypt(c *Conn, buf []byte, n int) int {
	e.ciphertext = append(e.ciphertext[:0], buf[:n]...)
	c.session.received = e.ciphertext // crypto/tls takes all of it before it reports errWouldBlock
	if c.state == stateHandshaking && !e.shakeHands(c) {
		return 0
	}
	for plain := 0; ; {
		k, err := c.session.tls.Read(buf[plain:])
		plain += k
		if err != nil {
			// The last plaintext says why the server has closed. The socket's end follows it.
			if !errors.Is(err, errWouldBlock) && (plain == 0 || !errors.Is(err, io.EOF)) {
				e.lost(c, "TLS: "+err.Error())
			}
			return plain
		}
	}
}

// encrypt moves the plaintext out of c.out, and returns the buffer that the socket is to be sent.
func (c *Conn) encrypt() *[]byte {
	if len(c.out) > 0 {
		_, err := c.session.tls.Write(c.out)
		must(err)
		c.out = c.out[:0]
	}
	return &c.session.unsent
}
