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
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/turnstone-mq/turnstone/broker/backup"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/roots"
	"github.com/turnstone-mq/turnstone/internal/textfile"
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
	// Unrelated means that the data began empty although the place had backups. Get prefers those.
	Unrelated bool
	// Pinned means that Trim neither counts nor deletes it.
	Pinned bool
	// Owner names the broker that made it; empty if that is unknown. List does not set it.
	Owner string
}

// The suffixes of the empty objects that mark backups, beside damagedSuffix. A listing shows them, unlike metadata.
const (
	unrelatedSuffix = ".unrelated"
	pinnedSuffix    = ".pinned"
)

// ownerHeader is the metadata with Object.Owner.
const ownerHeader = "X-Amz-Meta-Owner"

// Marks returns the words for an object's marks, which are their suffixes without the dot.
func (o Object) Marks() (words []string) {
	for suffix, has := range map[string]bool{damagedSuffix: o.Damaged, unrelatedSuffix: o.Unrelated, pinnedSuffix: o.Pinned} {
		if has {
			words = append(words, strings.TrimPrefix(suffix, "."))
		}
	}
	slices.Sort(words)
	return words
}

// ErrNoBackup is the error of a place of which the store has confirmed that it has no backup.
var ErrNoBackup = errors.New("has no backup")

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
	if !t.TLSClientConfig.RootCAs.AppendCertsFromPEM(textfile.PEM(pem)) {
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

// Put stores a backup of at most atMost bytes as an object. The object exists only when it is complete, and not at all after an error.
// If from has the method Damage of a backup.NoteReader, and that finds damage, the backup is marked as damaged.
func (p *Place) Put(ctx context.Context, as Object, from io.Reader, atMost int64) (Object, error) {
	if p.name != "" {
		return Object{}, fmt.Errorf("%s is the name of one backup: leave it out, each gets a name of its own", p)
	}
	o := minio.PutObjectOptions{ContentType: "application/zstd"}
	if backup.IsEncryptedName(as.Name) {
		o.ContentType = "application/octet-stream"
	}
	if as.Owner != "" {
		o.UserMetadata = map[string]string{ownerHeader: as.Owner}
	}
	archive, hasNote := from.(interface{ Damage() string })
	from = io.MultiReader(from, atEnd(func() error {
		as.Damaged = hasNote && archive.Damage() != ""
		return p.mark(ctx, as)
	}))
	// An io.ErrUnexpectedEOF of the reader would count as the end of the object.
	from = rewording{io.NopCloser(from), func(err error) error { return sourceError{fmt.Errorf("read the backup: %w", err)} }}
	size, err := p.upload(ctx, p.prefix+as.Name, from, partSize(atMost), o)
	if err != nil {
		return Object{}, p.explain("upload to", err)
	}
	p.stored = as.Name
	as.Bytes = size
	return as, nil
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

// mark stores the marks of a backup.
func (p *Place) mark(ctx context.Context, o Object) error {
	checked := minio.PutObjectOptions{SendContentMd5: true}
	for _, mark := range o.Marks() {
		if _, err := p.client.Client.PutObject(ctx, p.bucket, p.prefix+o.Name+"."+mark, strings.NewReader(""), 0, checked); err != nil {
			return p.explain("mark "+o.Name+" as "+mark+" in", err)
		}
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
	others := map[string]bool{}
	for o := range p.client.Client.ListObjects(ctx, p.bucket, minio.ListObjectsOptions{Prefix: p.prefix}) {
		if o.Err != nil {
			return nil, p.explain("list", o.Err)
		}
		if name := strings.TrimPrefix(o.Key, p.prefix); backup.IsName(name) {
			all = append(all, Object{Name: name, Bytes: o.Size})
		} else {
			others[name] = true
		}
	}
	if err := ctx.Err(); err != nil { // the listing may have ended without a word
		return nil, p.explain("list", err)
	}
	for i := range all {
		o := &all[i]
		o.Damaged = others[o.Name+damagedSuffix]
		o.Unrelated = others[o.Name+unrelatedSuffix]
		o.Pinned = others[o.Name+pinnedSuffix]
	}
	slices.SortFunc(all, func(a, b Object) int { return strings.Compare(a.Name, b.Name) })
	return all, nil
}

// Trim deletes all backups of the data with an incarnation except the newest ones. Those of other data stay: a
// broker that lost its volume and starts empty must not push out the backups from which it can be restored. Backups with a later
// time than the one that Put has stored stay too, and do not count: one of two clocks was wrong, and either may be the newest.
// Backups of damaged data stay and do not count: they may have the only copy of a message. Neither do pinned backups.
func (p *Place) Trim(ctx context.Context, incarnation string, keep int) error {
	all, err := p.List(ctx)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(o Object) bool {
		return o.Damaged || o.Pinned || !backup.IsOf(o.Name, incarnation) || p.stored != "" && o.Name > p.stored
	})
	for _, o := range all[:max(0, len(all)-keep)] {
		if err := p.remove(ctx, o); err != nil {
			return err
		}
	}
	return nil
}

// remove deletes a backup, and then its marks.
func (p *Place) remove(ctx context.Context, o Object) error {
	names := []string{o.Name}
	for _, mark := range o.Marks() {
		names = append(names, o.Name+"."+mark)
	}
	for _, name := range names {
		if err := p.client.RemoveObject(ctx, p.bucket, p.prefix+name, minio.RemoveObjectOptions{}); err != nil {
			return p.explain("delete "+name+" in", err)
		}
	}
	return nil
}

// Delete deletes the backup that the address names, if there is one.
func (p *Place) Delete(ctx context.Context) error {
	if p.name == "" {
		return fmt.Errorf("%s names no single backup: add the name that turnstone backup list shows", p)
	}
	all, err := p.List(ctx)
	if i := slices.IndexFunc(all, func(o Object) bool { return o.Name == p.name }); i >= 0 {
		return p.remove(ctx, all[i])
	}
	return err
}

// OwnerOf returns Object.Owner of a backup.
func (p *Place) OwnerOf(ctx context.Context, name string) (string, error) {
	info, err := p.client.StatObject(ctx, p.bucket, p.prefix+name, minio.StatObjectOptions{})
	if err != nil {
		return "", p.explain("read the owner of "+name+" in", err)
	}
	return ownerIn(info.Metadata), nil
}

// owners is the form of an owner. Another text of a store would reach the status of a MessageBroker; see unquoted.
var owners = regexp.MustCompile(`^[A-Za-z0-9_.-]{1,63}(/[A-Za-z0-9_.-]{1,63})?$`)

// IsOwner reports whether a text can be Object.Owner: NAME or NAMESPACE/NAME.
func IsOwner(text string) bool { return owners.MatchString(text) }

func ownerIn(h http.Header) string {
	if owner := h.Get(ownerHeader); IsOwner(owner) {
		return owner
	}
	return ""
}

// Prefix returns the prefix of the place, without a slash at its end.
func (p *Place) Prefix() string { return strings.TrimSuffix(p.prefix, "/") }

// Get opens the backup that the address names, or else the newest backup that is neither damaged nor unrelated.
func (p *Place) Get(ctx context.Context) (_ Object, _ io.ReadCloser, err error) {
	name := p.name
	if name == "" {
		if name, err = p.newest(ctx); err != nil {
			return Object{}, nil, err
		}
	}
	from, info, header, err := p.client.GetObject(ctx, p.bucket, p.prefix+name, minio.GetObjectOptions{})
	if err != nil {
		return Object{}, nil, p.explain("read "+name+" in", err)
	}
	return Object{Name: name, Bytes: info.Size, Owner: ownerIn(header)}, rewording{from, unquoted}, nil
}

func (p *Place) newest(ctx context.Context) (string, error) {
	all, err := p.List(ctx)
	if err != nil {
		return "", err
	}
	if len(all) == 0 {
		return "", cmp.Or(p.checkListing(), fmt.Errorf("%s %w", p, ErrNoBackup))
	}
	newest := all[len(all)-1].Name
	if all = slices.DeleteFunc(all, func(o Object) bool { return o.Damaged }); len(all) == 0 {
		return "", fmt.Errorf("%s has only backups of damaged data: to use one, name it, such as %s", p, newest)
	}
	newest = all[len(all)-1].Name
	if all = slices.DeleteFunc(all, func(o Object) bool { return o.Unrelated }); len(all) == 0 {
		return "", fmt.Errorf("%s has only backups of data that began empty beside earlier backups: to use one, name it, such as %s", p, newest)
	}
	return all[len(all)-1].Name, nil
}

// checkListing fails unless a store answers for the bucket. The client takes any XML for an empty list, such as the page of a proxy.
func (p *Place) checkListing() error {
	const maxKeys = 1
	list, err := p.client.ListObjectsV2(p.bucket, p.prefix, "", "", "/", maxKeys)
	if err == nil && list.Name != p.bucket {
		err = errResponse
	}
	if err != nil {
		return p.explain("list", err)
	}
	return nil
}
