engine: apache
apache:
  version: latest
  config: conf/zoo.cfg
  dataDir: /var/lib/zookeeper
  unit: zookeeper
  start: zkServer.sh start
hosts:
  - {name: zk1, address: 10.0.0.1, engine: java}
  - {name: zk2, address: 10.0.0.2, apache: {user: zk}, paths: {dataDir: /var/lib/zookeeper}}
  - {name: zk3, address: 10.0.0.3, apache: {user: zk, config: /etc/zkctl/zoo.cfg, unit: zkctl-zk3}}
  - {name: zk4, address: 10.0.0.4, apache: {user: zk, control: supervisorctl start zk}}
