// Package authz decides what clients may do. It is a pure function of the client, the settings of the authorizer, and the ACLs in a metadata
// image. The rules are Kafka's:
//
//  1. Super users may do everything.
//  2. An ACL that denies an operation wins over all that allow it.
//  3. Permission to read, write, delete or alter a resource implies describe; permission to alter configs implies describe-configs. The
//     denial of an operation does not deny what it implies.
//  4. What no ACL allows is denied. With allow.everyone.if.no.acl.found, resources without any ACL are open to everyone.
//
// Unlike in Kafka, hosts are compared as addresses, and the topic with the metadata log needs describe on the cluster.
//
// Which operation and resource each request needs is in internal/server/kafkaserver/access_table.go.
//
// A decision reads only the entries of the client's own principals and of User:*.
//
// Concurrency: an Authorizer is immutable.
//
// Files: authorizer.go, host.go (the hosts of ACLs), gained.go (who gains access when a topic gets another name).
package authz
