name: released
connection: local
paths: {baseDir: 'DIR/{name}', binary: DIR/bin/zkctl}
service: {manager: builtin}
tls: {managed: true}
auth:
  superUser: admin
  users: [{name: admin, password: {file: hosts-secrets/admin}}]
  servers: {password: {file: hosts-secrets/servers}}
ports: {client: 12181, secureClient: 12281, quorum: 12888, election: 13888}
config:
  preAllocSize: 8
  snapCount: 60
  maxSessionTimeout: 3600000
  extendedTypesEnabled: true
  admin.enableServer: false
  ssl.quorum.clientHostnameVerification: false
hosts:
  - {name: zk1, address: 127.108.239.1, config: {clientPortAddress: 127.108.239.1, secureClientPortAddress: 127.108.239.1}}
  - {name: zk2, address: 127.108.239.2, config: {clientPortAddress: 127.108.239.2, secureClientPortAddress: 127.108.239.2}}
  - {name: zk3, address: 127.108.239.3, config: {clientPortAddress: 127.108.239.3, secureClientPortAddress: 127.108.239.3}}
