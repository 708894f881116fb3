// Package s3 keeps backups as objects of a bucket. It knows their names and not their content; the commands backup
// and restore use it.
//
// Names are sortable: the newest backup is the last one. Objects with other names are left alone.
package s3

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/turnstone-mq/turnstone/broker/backup"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/roots"
)

// Scheme is the scheme of an address in a bucket: s3://BUCKET/PREFIX.
const Scheme = "s3://"

// Place is the location of backups in a bucket.
type Place struct {
	client minio.Core
	bucket string
	prefix string // empty, or with a slash at its end
	name   string // of one backup; empty if the address is that of all
	stored string // the name of the backup that Put has stored last
}

// Object is a backup in a bucket.
type Object struct {
	Name  string
	Bytes int64
	// Damaged means that the data was damaged when the backup was made; List sets it.
	Damaged bool
}

// damagedSuffix ends the name of an empty object that marks a backup of damaged data. The damage is known only at the end of an
// upload, when the backup has its name already. The mark is stored before the upload is completed, so no such backup lacks it.
const damagedSuffix = ".damaged"

// Open parses an address. All other settings come from the environment variables that the tools of AWS have, too.
func Open(address string, env func(string) string) (*Place, error) {
	bucket, prefix, _ := strings.Cut(strings.TrimPrefix(address, Scheme), "/")
	if bucket == "" || !strings.HasPrefix(address, Scheme) {
		return nil, fmt.Errorf("%q: want s3://BUCKET/PREFIX", address)
	}
	p := &Place{bucket: bucket}
	if i := strings.LastIndexByte(prefix, '/') + 1; backup.IsName(prefix[i:]) {
		prefix, p.name = prefix[:i], prefix[i:]
	}
	if prefix = strings.Trim(prefix, "/"); prefix != "" {
		p.prefix = prefix + "/"
	}
	endpoint, o, err := options(env)
	if err != nil {
		return nil, err
	}
	client, err := minio.New(endpoint, o)
	if err != nil {
		return nil, fmt.Errorf("S3 endpoint: %w", err)
	}
	p.client = minio.Core{Client: client}
	return p, nil
}

// options reads the environment.
func options(env func(string) string) (endpoint string, o *minio.Options, err error) {
	o = &minio.Options{Secure: true, Region: cmp.Or(env("AWS_REGION"), env("AWS_DEFAULT_REGION"))}
	endpoint = globalEndpoint
	if own := cmp.Or(env("AWS_ENDPOINT_URL_S3"), env("AWS_ENDPOINT_URL")); own != "" {
		u, err := url.Parse(own)
		if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || strings.Trim(u.Path, "/") != "" {
			return "", nil, fmt.Errorf("AWS_ENDPOINT_URL: %q: want https://HOST:PORT", own)
		}
		endpoint, o.Secure, o.BucketLookup = u.Host, u.Scheme == "https", minio.BucketLookupPath
		o.Region = cmp.Or(o.Region, s3utils.GetRegionFromURL(*u))
	}
	o.Region = cmp.Or(o.Region, defaultRegion)
	if o.Creds, err = credentialsOf(env, o.Region); err != nil {
		return "", nil, err
	}
	t, err := transport(o.Secure, env("AWS_CA_BUNDLE"))
	if err != nil {
		return "", nil, err
	}
	o.Transport = inRegion(watch(t), endpoint, o)
	return endpoint, o, nil
}

func transport(secure bool, authorities string) (*http.Transport, error) {
	t, err := minio.DefaultTransport(secure)
	if err != nil || !secure {
		return t, err
	}
	if authorities == "" {
		roots.AddFallback()
		return t, nil
	}
	pem, err := os.ReadFile(authorities)
	if err != nil {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
	}
	t.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	if !t.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %s has no certificate in PEM form", authorities)
	}
	return t, nil
}

// String returns the address of a backup, or of all for an empty name.
func (p *Place) String() string { return Scheme + p.bucket + "/" + p.prefix + p.name }

// A part of an upload is held in memory, and an object has at most maxParts of them.
const (
	minPart  = 16 << 20
	maxParts = 10_000
)

// partSize returns the size of the parts in which an object of at most atMost bytes can be uploaded.
func partSize(atMost int64) uint64 {
	const mebibyte = 1 << 20
	needed := atMost/(maxParts*mebibyte) + 1
	return uint64(max(minPart, needed*mebibyte))
}

// Put stores a backup of at most atMost bytes. The object exists only when it is complete, and not at all after an error.
// If from has the method Damage of a backup.NoteReader, and that finds damage, the backup is marked as damaged.
func (p *Place) Put(ctx context.Context, name string, from io.Reader, atMost int64) (Object, error) {
	if p.name != "" {
		return Object{}, fmt.Errorf("%s is the name of one backup: leave it out, each gets a name of its own", p)
	}
	o := minio.PutObjectOptions{ContentType: "application/zstd"}
	if backup.IsEncryptedName(name) {
		o.ContentType = "application/octet-stream"
	}
	if archive, ok := from.(interface{ Damage() string }); ok {
		from = io.MultiReader(from, atEnd(func() error { return p.mark(ctx, name, archive.Damage()) }))
	}
	// An io.ErrUnexpectedEOF of the reader would count as the end of the object.
	from = rewording{io.NopCloser(from), func(err error) error { return sourceError{fmt.Errorf("read the backup: %w", err)} }}
	size, err := p.upload(ctx, p.prefix+name, from, partSize(atMost), o)
	if err != nil {
		return Object{}, p.explain("upload to", err)
	}
	p.stored = name
	return Object{Name: name, Bytes: size}, nil
}

// upload stores an object in parts, and returns its size. The client's own PutObject sends Google one request, which it repeats with the
// rest of the stream after a failure.
func (p *Place) upload(ctx context.Context, key string, from io.Reader, partBytes uint64, o minio.PutObjectOptions) (size int64, err error) {
	id, err := p.client.NewMultipartUpload(ctx, p.bucket, key, o)
	if err != nil {
		return 0, err
	}
	defer func() {
		if err != nil {
			p.client.AbortMultipartUpload(ctx, p.bucket, key, id) //nolint:errcheck // the parts are no backup, and the first error counts
		}
	}()
	var parts []minio.CompletePart
	for buffer := make([]byte, partBytes); ; {
		n, err := io.ReadFull(from, buffer)
		isLast := err == io.EOF || err == io.ErrUnexpectedEOF
		if err != nil && !isLast {
			return 0, err
		}
		if n > 0 || len(parts) == 0 {
			sum := md5.Sum(buffer[:n]) // every store checks it, and buckets with Object Lock refuse parts without a checksum
			checked := minio.PutObjectPartOptions{Md5Base64: base64.StdEncoding.EncodeToString(sum[:])}
			part, err := p.client.PutObjectPart(ctx, p.bucket, key, id, len(parts)+1, bytes.NewReader(buffer[:n]), int64(n), checked)
			if err != nil {
				return 0, err
			}
			parts = append(parts, minio.CompletePart{PartNumber: part.PartNumber, ETag: part.ETag})
			size += int64(n)
		}
		if isLast {
			break
		}
	}
	_, err = p.client.CompleteMultipartUpload(ctx, p.bucket, key, id, parts, minio.PutObjectOptions{})
	return size, err
}

// mark stores the mark of a backup with a note of damage.
func (p *Place) mark(ctx context.Context, name, damage string) error {
	if damage == "" {
		return nil
	}
	o := minio.PutObjectOptions{SendContentMd5: true}
	if _, err := p.client.Client.PutObject(ctx, p.bucket, p.prefix+name+damagedSuffix, strings.NewReader(""), 0, o); err != nil {
		return p.explain("mark "+name+" as damaged in", err)
	}
	return nil
}

// atEnd is an empty reader that calls a function.
type atEnd func() error

func (f atEnd) Read([]byte) (int, error) { return 0, cmp.Or(f(), io.EOF) }

// List returns all backups, the oldest first.
func (p *Place) List(ctx context.Context) ([]Object, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the listing
	var all []Object
	damaged := map[string]bool{}
	for o := range p.client.Client.ListObjects(ctx, p.bucket, minio.ListObjectsOptions{Prefix: p.prefix}) {
		if o.Err != nil {
			return nil, p.explain("list", o.Err)
		}
		if name := strings.TrimPrefix(o.Key, p.prefix); backup.IsName(name) {
			all = append(all, Object{Name: name, Bytes: o.Size})
		} else if marked, ok := strings.CutSuffix(name, damagedSuffix); ok {
			damaged[marked] = true
		}
	}
	for i := range all {
		all[i].Damaged = damaged[all[i].Name]
	}
	slices.SortFunc(all, func(a, b Object) int { return strings.Compare(a.Name, b.Name) })
	return all, nil
}

// Trim deletes all backups of the data with an incarnation except the newest ones. Those of other data stay: a
// broker that lost its volume and starts empty must not push out the backups from which it can be restored. Backups with a later
// time than the one that Put has stored stay too, and do not count: one of two clocks was wrong, and either may be the newest.
// Backups of damaged data stay and do not count: they may have the only copy of a message.
func (p *Place) Trim(ctx context.Context, incarnation string, keep int) error {
	all, err := p.List(ctx)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(o Object) bool {
		return o.Damaged || !backup.IsOf(o.Name, incarnation) || p.stored != "" && o.Name > p.stored
	})
	for _, o := range all[:max(0, len(all)-keep)] {
		if err := p.client.RemoveObject(ctx, p.bucket, p.prefix+o.Name, minio.RemoveObjectOptions{}); err != nil {
			return p.explain("delete "+o.Name+" in", err)
		}
	}
	return nil
}

// Get opens the backup that the address names, or else the newest backup of undamaged data.
func (p *Place) Get(ctx context.Context) (Object, io.ReadCloser, error) {
	name := p.name
	if name == "" {
		all, err := p.List(ctx)
		if err != nil {
			return Object{}, nil, err
		}
		if len(all) == 0 {
			return Object{}, nil, fmt.Errorf("%s has no backup", p)
		}
		newest := all[len(all)-1].Name
		if all = slices.DeleteFunc(all, func(o Object) bool { return o.Damaged }); len(all) == 0 {
			return Object{}, nil, fmt.Errorf("%s has only backups of damaged data: to use one, name it, such as %s", p, newest)
		}
		name = all[len(all)-1].Name
	}
	from, info, _, err := p.client.GetObject(ctx, p.bucket, p.prefix+name, minio.GetObjectOptions{})
	if err != nil {
		return Object{}, nil, p.explain("read "+name+" in", err)
	}
	return Object{Name: name, Bytes: info.Size}, rewording{from, unquoted}, nil
}
