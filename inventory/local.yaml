# Three servers on this machine, without SSH and without root.
#
#   zkctl install -i inventory/local.yaml
#   zkctl status -i inventory/local.yaml
#   zkctl web -i inventory/local.yaml
#   zkctl uninstall -i inventory/local.yaml

name: local
connection: local

paths:
  baseDir: ~/.zkctl/local/{name}        # conf, zkdata, zkdatalog and log of each server
  binary: ~/.zkctl/local/bin/zkctl      # one for all three

config:
  clientPortAddress: 127.0.0.1          # not reachable from other machines

hosts:
  - name: zk1
    address: 127.0.0.1
    ports: {client: 2181, quorum: 2888, election: 3888}
    config: {admin.serverPort: 8181}
  - name: zk2
    address: 127.0.0.1
    ports: {client: 2182, quorum: 2889, election: 3889}
    config: {admin.serverPort: 8182}
  - name: zk3
    address: 127.0.0.1
    ports: {client: 2183, quorum: 2890, election: 3890}
    config: {admin.serverPort: 8183}
