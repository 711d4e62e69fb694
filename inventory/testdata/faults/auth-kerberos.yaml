auth:
  required: true
  kerberos:
    principal: zookeeper/{adress}@A@B
  login:
    keytab: ops.keytab
config:
  enforce.auth.enabled: false
hosts:
  - address: a
    auth: {required: false}
