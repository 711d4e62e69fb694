auth:
  required: true
  users: [{name: app, password: {env: APP}}]
hosts: [{address: a}]
