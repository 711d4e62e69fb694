engine: apache
hosts: [{address: 10.0.0.1}]
