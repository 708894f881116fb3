package foreign

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
)

// otherSuite matches the names of cipher suites in the forms of OpenSSL and IANA, also of the suites that the broker lacks.
var otherSuite = regexp.MustCompile(`^((TLS|SSL)_)?((EXP(ORT)?(1024)?|KRB5|ECDHE?|DHE?|EDH|ADH|AECDH|RSA|DSS|ECDSA|PSK|SRP|anon|WITH)[-_])*` +
	`((AES|CAMELLIA|ARIA)[-_]?(128|256)|CHACHA20[-_]POLY1305|3DES[-_]EDE|DES(40)?|RC2|RC4(_128|_40)?|SEED|IDEA|NULL)([-_](CBC3?(_40)?|GCM|CCM(_?8)?))?([-_](SHA(256|384)?|MD5))?$`)

// errNoSuite is the error of a list that leaves no client a way in.
var errNoSuite = errors.New("it has no cipher suite that the broker has: add one, such as ECDHE-RSA-AES128-GCM-SHA256 or TLS_AES_128_GCM_SHA256")

func errUnknownSuite(name string) error {
	return fmt.Errorf("%q is no cipher suite: correct the name, as in ECDHE-RSA-AES128-GCM-SHA256", name)
}

// CipherSuites converts names of suites to entries of tls.cipherSuites. It also returns the names of the suites that the broker lacks.
func CipherSuites(names []string) (suites, lacking []string, _ error) {
	for _, name := range names {
		switch s, ok := config.FindCipherSuite(name); {
		case ok:
			suites = append(suites, s.OpenSSL)
		case otherSuite.MatchString(name):
			lacking = append(lacking, name)
		default:
			return nil, nil, errUnknownSuite(name)
		}
	}
	if len(suites) == 0 {
		return nil, nil, errNoSuite
	}
	return suites, lacking, nil
}

// cipherWords has a pattern for the suites of TLS 1.2 that each of OpenSSL's words stands for; see openssl-ciphers(1).
var cipherWords = map[string]string{
	"ALL": ".", "DEFAULT": ".", "HIGH": ".", "FIPS": "AES",
	"kRSA": "^AES", "RSA": "^AES", "aRSA": "^AES|-RSA-", "aECDSA": "ECDSA", "ECDSA": "ECDSA",
	"kEECDH": "^ECDHE", "kECDHE": "^ECDHE", "EECDH": "^ECDHE", "ECDHE": "^ECDHE", "ECDH": "^ECDHE",
	"AES": "AES", "AES128": "AES128", "AES256": "AES256", "AESGCM": "GCM", "CHACHA20": "CHACHA20", "CBC": `AES\d+-SHA`,
	"SHA": "SHA$", "SHA1": "SHA$", "SHA256": `AES\d+-SHA256`,
	"TLSv1.2": `\d$`, "TLSv1": "^ECDHE.*SHA$", "TLSv1.0": "^ECDHE.*SHA$", "SSLv3": "^AES.*SHA$",
}

// otherCipherWords are OpenSSL's words for suites that the broker lacks.
var otherCipherWords = strings.Fields(`COMPLEMENTOFDEFAULT COMPLEMENTOFALL MEDIUM LOW EXP EXPORT EXPORT40 EXPORT56 NULL eNULL aNULL ADH AECDH
	DH DHE EDH kDH kDHE kEDH kDHr kDHd aDH kECDH kECDHr kECDHe aECDH DSS aDSS DES 3DES RC2 RC4 IDEA SEED MD5 SHA384 AESCCM AESCCM8 SSLv2 TLSv1.1
	CAMELLIA CAMELLIA128 CAMELLIA256 ARIA ARIA128 ARIA256 ARIAGCM PSK kPSK aPSK kECDHEPSK kDHEPSK kRSAPSK SRP kSRP aSRP KRB5 kGOST aGOST`)

// CipherString is CipherSuites for a cipher string of OpenSSL, such as HIGH:!kRSA, which is about TLS 1.2.
func CipherString(text string) (suites, lacking []string, _ error) {
	var banned []string
	for _, item := range strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(":,; \t\"", r) }) {
		if item == "@STRENGTH" || strings.HasPrefix(item, "@SECLEVEL=") {
			if item >= "@SECLEVEL=3" && item != "@STRENGTH" {
				return nil, nil, fmt.Errorf("%s cannot be applied: name the cipher suites instead", item)
			}
			continue
		}
		name := strings.TrimLeft(item, "!-+")
		meant, err := suitesOf(name)
		if err != nil {
			return nil, nil, err
		}
		switch item[0] {
		case '+': // it changes only the order, which the broker chooses
		case '!':
			banned = append(banned, meant...)
		case '-':
			suites = without(suites, meant)
		default:
			suites = append(suites, without(meant, suites)...)
			if len(meant) == 0 {
				lacking = append(lacking, name)
			}
		}
	}
	if suites = without(suites, banned); len(suites) == 0 {
		return nil, nil, errNoSuite
	}
	return suites, lacking, nil
}

func without(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(name string) bool { return slices.Contains(some, name) })
}

// suitesOf returns the suites of TLS 1.2 that a name means, or all of some words that + joins.
func suitesOf(item string) (suites []string, _ error) {
	for _, s := range config.CipherSuites {
		if !s.IsTLS13() {
			suites = append(suites, s.OpenSSL)
		}
	}
	for word := range strings.SplitSeq(item, "+") {
		pattern, isWord := cipherWords[word]
		switch s, isSuite := config.FindCipherSuite(word); {
		case isWord:
		case isSuite:
			pattern = "^" + s.OpenSSL + "$"
		case slices.Contains(otherCipherWords, word) || otherSuite.MatchString(word):
			pattern = "^$"
		default:
			return nil, errUnknownSuite(word)
		}
		meant := regexp.MustCompile(pattern)
		suites = slices.DeleteFunc(suites, func(name string) bool { return !meant.MatchString(name) })
	}
	return suites, nil
}

// Restrict adds one listener's suites to the settings of all listeners. For each version of TLS it keeps the suites that all lists with
// that version have.
func Restrict(t *config.TLS, suites []string) error {
	var kept []string
	for _, isTLS13 := range []bool{false, true} {
		ofVersion := func(names []string) []string {
			return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
				s, _ := config.FindCipherSuite(name)
				return s.IsTLS13() != isTLS13
			})
		}
		before, own := ofVersion(t.CipherSuites), ofVersion(suites)
		common := without(before, without(before, own))
		switch {
		case len(before) == 0 || len(own) == 0:
			kept = slices.Concat(kept, before, own)
		case len(common) == 0:
			return errors.New("all listeners have the same cipher suites, and another listener allows none of these: give both the same list")
		default:
			kept = append(kept, common...)
		}
	}
	t.CipherSuites = kept
	return nil
}
