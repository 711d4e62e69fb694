auth:
  required: true
hosts: [{address: a}]
