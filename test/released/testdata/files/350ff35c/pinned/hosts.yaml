version: 0.6.0
name: pinned
connection: local
paths: {baseDir: 'DIR/{name}', binary: DIR/bin/zkctl}
service: {manager: builtin}
ports: {client: 12181, quorum: 12888, election: 13888}
config: {preAllocSize: 8, admin.enableServer: false, maxClientCnxns: 80}
hosts:
  - {name: zk1, address: 127.98.228.1, config: {clientPortAddress: 127.98.228.1}}
  - {name: zk2, address: 127.98.228.2, config: {clientPortAddress: 127.98.228.2}}
  - {name: zk3, address: 127.98.228.3, config: {clientPortAddress: 127.98.228.3}}
