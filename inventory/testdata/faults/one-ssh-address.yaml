hosts:
  - {name: zk1, address: 10.0.0.1, ssh: {address: gateway, port: 2201}}
  - {name: zk2, address: 10.0.0.2, ssh: {address: gateway, port: 2202}}
  - {name: zk3, address: a.example.org, ssh: {address: 192.168.0.5, bastions: east}}
  - {name: zk4, address: b.example.org, ssh: {address: 192.168.0.5, bastions: west}}
  - {name: zk5, address: 10.0.0.5}
