# The inventory of an ensemble. Settings that are commented out show defaults or examples.
# Settings for all hosts can be overridden under a host.
#
#   zkctl inventory check -i hosts.yaml    check this file without connecting to the hosts
#   zkctl plan -i hosts.yaml               show what would change
#   zkctl install -i hosts.yaml            install or change the ensemble; safe to run again
#
# ${NAME} and ${NAME:-default} are replaced with environment variables. For completion in an editor:
# zkctl inventory schema > hosts.schema.json

name: zookeeper

# connection: ssh            # or local: servers on this machine, without SSH and root

ssh:
  user: root                 # or a user who may use sudo
  # port: 22
  # identityFiles: [~/.ssh/id_ed25519]      # in addition to ssh-agent
  # bastions: [jump@bastion.example.com]    # user@host:port, in order
  # knownHosts: [~/.ssh/known_hosts]
  # sudo: true               # default: true unless the login user is root
  # connectTimeout: 10s

# paths:
#   binary: /usr/local/bin/zkctl
#   confDir: /etc/zkctl                     # zoo.cfg
#   dataDir: /var/lib/zkctl/zkdata          # snapshots and myid
#   dataLogDir: /var/lib/zkctl/zkdatalog    # transaction log; use a separate disk if possible
#   logDir: /var/log/zkctl                  # the server's log messages
#   # {name} in a path is the name of the host, so that several servers can run on one machine.

# ports:
#   client: 2181
#   secureClient: 2281                      # with TLS
#   secureOnly: true                        # no client port without TLS
#   quorum: 2888
#   election: 3888

# TLS for clients and between the servers. zkctl creates the certificates and renews them.
# tls:
#   managed: true
#
# With certificates of your own: how zkctl itself connects. The files are on this machine.
# tls:
#   ca: pki/ca.pem
#   cert: pki/zkctl.pem                     # if the servers require one
#   key: pki/zkctl.key

# Without auth, everyone who can connect may change all znodes. zkctl init --secure writes a complete section.
# auth:
#   required: true
#   superUser: admin
#   users:
#     - name: admin
#       password: {file: hosts-secrets/admin}

# service:
#   user: zookeeper
#   name: zkctl-{name}       # the systemd unit
#   manager: auto            # systemd if the host runs it, or else builtin
#   maxOpenFiles: 65536

# Other keys of zoo.cfg, for all servers.
config:
  tickTime: 2000             # ms
  initLimit: 10              # ticks to connect and sync to the leader
  syncLimit: 5               # ticks that a follower may lag
  # maxClientCnxns: 60       # connections from one address

# Old snapshots and logs are deleted on this schedule.
purge:
  keep: 3
  keepFor: 48h               # how far back zkctl znode restore can go
  schedule: "03:30"          # or daily, hourly, 6h, "Mon..Fri 03:30", "*-*-01 04:00"

# Each host backs up its own server on this schedule.
# backup:
#   dir: /var/backups/zkctl
#   schedule: "02:30"
#   keep: 14

# A server keeps its id forever. Give a new server an id that no server has had.
hosts:
  - name: zk1
    address: 10.0.0.1
    id: 1
  - name: zk2
    address: 10.0.0.2
    id: 2
  - name: zk3
    address: 10.0.0.3
    id: 3
    # role: observer         # serves clients, but does not vote
    # ports: {client: 2182}  # any setting from above, only for this host
