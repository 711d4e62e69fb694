auth:
  superUser: admni
  users:
    - name: admin
      password: hunter2
    - name: admin
      password: {file: a, env: B}
    - name: kafka/broker@EXAMPLE.COM
      password: {env: $KAFKA}
    - name: app
    - name: batch
      pasword: hunter2
  servers:
    password: {fiel: servers}
    kerberos: true
  login:
    user: nobody
  acls:
    - path: /kafka/
      acl: [sasl:ap:cdrwa, world:all:r, sasl:app:rwx, auth::r, ip:10.0.0:r, sals:app:r, digest:app:r, app]
    - path: /app
      acl: []
    - path: /app
config:
  superUser: root
  java.security.auth.login.config: /etc/jaas.conf
  skipACL: yes
  4lw.checkACL: false
hosts:
  - address: a
    config:
      zookeeper.quorum.auth.enableSasl: true
