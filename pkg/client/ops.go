package client

import (
	"context"
	"time"

	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// AnyVersion is the version that matches every znode.
const AnyVersion int32 = -1

// ACL grants permissions to an identity.
type ACL = proto.ACL

// ID is an identity in an authentication scheme.
type ID = proto.ID

// Permissions of an [ACL].
const (
	PermRead   = proto.PermRead
	PermWrite  = proto.PermWrite
	PermCreate = proto.PermCreate
	PermDelete = proto.PermDelete
	PermAdmin  = proto.PermAdmin
	PermAll    = proto.PermAll
)

// WorldACL returns the ACL that permits everything to everyone. Znodes have it unless another one is given.
func WorldACL() []ACL { return proto.WorldAnyone() }

// CreatorACL returns the ACL that permits everything to the client's own identities, and nothing to others.
func CreatorACL() []ACL { return []ACL{{Perms: PermAll, ID: ID{Scheme: "auth"}}} }

// Stat describes a znode.
type Stat struct {
	proto.Stat
}

// Created returns when the znode was created, by the clock of the leader.
func (s Stat) Created() time.Time { return time.UnixMilli(s.Ctime) }

// Modified returns when the data was last changed.
func (s Stat) Modified() time.Time { return time.UnixMilli(s.Mtime) }

// pathCall returns a call whose body starts with the path.
func (c *Client) pathCall(op proto.Op, path string) (*call, error) {
	if err := CheckPath(path); err != nil {
		return nil, err
	}
	full := c.full(path)
	r := newCall(op, 16+len(full))
	r.on = full
	r.frame = jute.AppendString(r.frame, full)
	return r, nil
}

// read sends a request that consists of a path and whether to set a watch.
func (c *Client) read(ctx context.Context, op proto.Op, path string, kind watchKind, watch bool) (*jute.Decoder, *Watch, error) {
	r, err := c.pathCall(op, path)
	if err != nil {
		return nil, nil, err
	}
	r.frame = jute.AppendBool(r.frame, watch)
	if watch {
		r.setWatch(c, kind)
	}
	d, err := c.do(ctx, r)
	return d, r.watch, err
}

// ask sends a request that has only a path.
func (c *Client) ask(ctx context.Context, op proto.Op, path string) (*jute.Decoder, error) {
	r, err := c.pathCall(op, path)
	if err != nil {
		return nil, err
	}
	return c.do(ctx, r)
}

// Get returns the data of a znode. The data may be changed by the caller.
func (c *Client) Get(ctx context.Context, path string) ([]byte, Stat, error) {
	data, stat, _, err := c.get(ctx, path, false)
	return data, stat, err
}

// GetW is Get with a watch for the next change of the data, or the deletion.
func (c *Client) GetW(ctx context.Context, path string) ([]byte, Stat, *Watch, error) {
	return c.get(ctx, path, true)
}

func (c *Client) get(ctx context.Context, path string, watch bool) (data []byte, stat Stat, w *Watch, err error) {
	d, w, err := c.read(ctx, proto.OpGetData, path, watchData, watch)
	if err == nil {
		data = d.Buffer()
		stat.Decode(d)
		err = d.Err()
	}
	if err != nil {
		return nil, Stat{}, nil, wrap("get", path, err)
	}
	return data, stat, w, nil
}

// Stat describes a znode. The error is [ErrNoNode] if it does not exist.
func (c *Client) Stat(ctx context.Context, path string) (Stat, error) {
	d, _, err := c.read(ctx, proto.OpExists, path, watchData, false)
	return decodeStat(d, "stat", path, err)
}

// StatW is Stat with a watch for the next change of the data, the deletion, or the creation. It returns a watch together
// with [ErrNoNode], too.
func (c *Client) StatW(ctx context.Context, path string) (Stat, *Watch, error) {
	d, w, err := c.read(ctx, proto.OpExists, path, watchData, true)
	stat, failed := decodeStat(d, "stat", path, err)
	if failed != nil && err != ErrNoNode {
		return stat, nil, failed
	}
	return stat, w, failed
}

func decodeStat(d *jute.Decoder, op, path string, err error) (stat Stat, _ error) {
	if err == nil {
		stat.Decode(d)
		err = d.Err()
	}
	return stat, wrap(op, path, err)
}

// Children returns the names of the children of a znode, in no particular order.
func (c *Client) Children(ctx context.Context, path string) ([]string, Stat, error) {
	names, stat, _, err := c.children(ctx, path, false)
	return names, stat, err
}

// ChildrenW is Children with a watch for the next child that is created or deleted, or the deletion of the znode.
func (c *Client) ChildrenW(ctx context.Context, path string) ([]string, Stat, *Watch, error) {
	return c.children(ctx, path, true)
}

func (c *Client) children(ctx context.Context, path string, watch bool) (names []string, stat Stat, w *Watch, err error) {
	d, w, err := c.read(ctx, proto.OpGetChildren2, path, watchChildren, watch)
	if err == nil {
		names = d.Strings()
		stat.Decode(d)
		err = d.Err()
	}
	if err != nil {
		return nil, Stat{}, nil, wrap("list", path, err)
	}
	return names, stat, w, nil
}

// Set replaces the data of a znode if it has the given version, or if that is [AnyVersion].
func (c *Client) Set(ctx context.Context, path string, data []byte, version int32) (Stat, error) {
	r, err := c.pathCall(proto.OpSetData, path)
	var d *jute.Decoder
	if err == nil {
		r.write = true
		r.frame = jute.AppendInt(jute.AppendBuffer(r.frame, data), version)
		d, err = c.do(ctx, r)
	}
	return decodeStat(d, "set", path, err)
}

// Delete removes a znode without children if it has the given version, or if that is [AnyVersion].
func (c *Client) Delete(ctx context.Context, path string, version int32) error {
	r, err := c.pathCall(proto.OpDelete, path)
	if err == nil {
		r.write = true
		r.frame = jute.AppendInt(r.frame, version)
		_, err = c.do(ctx, r)
	}
	return wrap("delete", path, err)
}

// ACL returns the ACL of a znode. [Stat] has the version for [Client.SetACL] as Aversion.
func (c *Client) ACL(ctx context.Context, path string) ([]ACL, Stat, error) {
	d, err := c.ask(ctx, proto.OpGetACL, path)
	var list []ACL
	if err == nil {
		list = proto.DecodeACLs(d)
	}
	stat, err := decodeStat(d, "get the ACL of", path, err)
	return list, stat, err
}

// SetACL replaces the ACL of a znode if its Aversion is the given version, or if that is [AnyVersion].
func (c *Client) SetACL(ctx context.Context, path string, acl []ACL, version int32) (Stat, error) {
	r, err := c.pathCall(proto.OpSetACL, path)
	var d *jute.Decoder
	if err == nil {
		r.write = true
		r.frame = jute.AppendInt(proto.AppendACLs(r.frame, acl), version)
		d, err = c.do(ctx, r)
	}
	return decodeStat(d, "set the ACL of", path, err)
}

// Sync waits until the connected server has all changes that were committed when the leader got the request. Later reads
// of this client include them.
func (c *Client) Sync(ctx context.Context, path string) error {
	_, err := c.ask(ctx, proto.OpSync, path)
	return wrap("sync", path, err)
}

// Ping sends an empty request and waits for the answer. The server answers it without the leader, so its duration is that of
// the network. The client keeps its session without calls of Ping.
func (c *Client) Ping(ctx context.Context) error {
	_, err := c.do(ctx, newCall(proto.OpPing, 0))
	return wrap("ping", "", err)
}

// Ephemerals returns the ephemeral znodes of this session at or below a path. It needs servers of version 3.5.5 or newer.
func (c *Client) Ephemerals(ctx context.Context, path string) ([]string, error) {
	d, err := c.ask(ctx, proto.OpGetEphemerals, path)
	if err != nil {
		return nil, wrap("list the ephemerals below", path, err)
	}
	list := d.Strings()
	for i, p := range list {
		list[i] = c.own(p)
	}
	return list, wrap("list the ephemerals below", path, d.Err())
}

// AllChildrenNumber returns how many znodes there are below a znode. It needs servers of version 3.5.5 or newer.
func (c *Client) AllChildrenNumber(ctx context.Context, path string) (int, error) {
	d, err := c.ask(ctx, proto.OpGetAllChildrenNumber, path)
	if err != nil {
		return 0, wrap("count the znodes below", path, err)
	}
	n := int(d.Int())
	return n, wrap("count the znodes below", path, d.Err())
}

// WhoAmI returns the identities of this client. It needs servers of version 3.7 or newer.
func (c *Client) WhoAmI(ctx context.Context) ([]ID, error) {
	d, err := c.do(ctx, newCall(proto.OpWhoAmI, 0))
	if err != nil {
		return nil, wrap("ask who I am", "", err)
	}
	list := proto.DecodeIDs(d)
	return list, wrap("ask who I am", "", d.Err())
}

// configPath is the znode with the members of the ensemble.
const configPath = "/zookeeper/config"

// Members returns the member list of the ensemble, with its version in the last line.
func (c *Client) Members(ctx context.Context) (string, Stat, error) {
	r := newCall(proto.OpGetData, 32)
	r.frame = proto.PathWatch{Path: configPath}.Append(r.frame) // the chroot does not apply
	d, err := c.do(ctx, r)
	return decodeMembers(d, "read the members", err)
}

// Reconfig changes the members of the ensemble. It needs servers with reconfigEnabled, and returns the new list.
func (c *Client) Reconfig(ctx context.Context, change Reconfig) (string, Stat, error) {
	r := newCall(proto.OpReconfig, 256)
	r.write = true
	r.frame = proto.ReconfigRequest(change).Append(r.frame)
	d, err := c.do(ctx, r)
	return decodeMembers(d, "change the members", err)
}

// Reconfig is a change of the members: either the servers that join and leave, or the whole list.
type Reconfig proto.ReconfigRequest

func decodeMembers(d *jute.Decoder, op string, err error) (string, Stat, error) {
	var text string
	if err == nil {
		text = string(d.Buffer())
	}
	stat, err := decodeStat(d, op, "", err)
	return text, stat, err
}

// AddAuth adds credentials to the session. If the server refuses them, the error is [ErrAuthFailed], and the session goes
// on without them.
func (c *Client) AddAuth(ctx context.Context, scheme string, data []byte) error {
	r := newCall(proto.OpAuth, 64)
	r.frame = proto.AuthPacket{Scheme: scheme, Auth: data}.Append(r.frame)
	r.auth = &Auth{Scheme: scheme, Data: data}
	_, err := c.do(ctx, r)
	return wrap("authenticate with the scheme "+secret.Scheme(scheme), "", err)
}
