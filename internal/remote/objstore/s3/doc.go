// Package s3 implements objstore.Store for buckets of Amazon S3 and of servers with the same API, through minio-go.
//
// Invariants:
//  1. Every request is signed with the configured keys. The role of the machine is used only if Options.Instance is set.
//  2. An object is one PUT with Content-MD5. There is no multipart upload, streaming signature or newer checksum header, which some
//     servers refuse or store as data.
//  3. Answers are untrusted: their size is bounded, their text is quoted, and a wrong range or order is an error.
//  4. The library makes one attempt per request. This package retries, because only it can tell what a repeated Replace means.
//  5. A transfer that makes progress is not given up, however slow the link is.
//  6. Every write and copy asks for the configured encryption and storage class. An upload fails unless the server confirms encryption.
//
// Concurrency: a Client and its stores are safe for concurrent use. Nothing runs while no call does, except one reload of the keys.
//
// Files: client.go (options, retries), store.go (writes), read.go, list.go, errors.go (causes and advice), transport.go (connections,
// stalls), progress.go (time limits, the rate), unsent.go (socket buffers), headers.go (encryption, storage class),
// region.go (regions that the library does not know), keys.go (current keys), keys_file.go (the file's format).
package s3
