package object

import "testing"

func TestCertificateWithItsKeyIsASecret(t *testing.T) {
	const combined = "-----BEGIN CERTIFICATE-----\n-----BEGIN EC PRIVATE KEY-----\n"
	stored := LinkSpec{Target: LinkEnd{TLS: LinkTLS{Certificate: combined, Key: combined}}}
	shown := stored
	shown.HideSecrets()
	if shown.Target.TLS.Certificate != HiddenSecret {
		t.Errorf("the certificate is shown as %q", shown.Target.TLS.Certificate)
	}
	if err := shown.RestoreSecrets(stored); err != nil || shown.Target.TLS.Certificate != combined {
		t.Errorf("the certificate is restored as %q: %v", shown.Target.TLS.Certificate, err)
	}
}
