# Copy to .github/workflows/deploy.yml, and deploy.sh to the repository's root. The secrets SWARM_CA,
# SWARM_CERT, SWARM_KEY and REGISTRY_LOGIN of the environment "production" hold the files' contents.
name: deploy
on:
  push:
    branches: [main]
permissions:
  contents: read
concurrency:
  group: deploy-shop
  cancel-in-progress: false
jobs:
  deploy:
    runs-on: [self-hosted, swarm]
    environment: production
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      # GitHub has no secret files. This step alone sees the contents, and starts no program; the
      # runner empties RUNNER_TEMP after each job.
      - name: Write the credentials
        env:
          CA: ${{ secrets.SWARM_CA }}
          CERT: ${{ secrets.SWARM_CERT }}
          KEY: ${{ secrets.SWARM_KEY }}
          LOGIN: ${{ secrets.REGISTRY_LOGIN }}
        run: |
          umask 077
          printf '%s\n' "$CA" >"$RUNNER_TEMP/ca.pem"
          printf '%s\n' "$CERT" >"$RUNNER_TEMP/cert.pem"
          printf '%s\n' "$KEY" >"$RUNNER_TEMP/key.pem"
          printf '%s\n' "$LOGIN" >"$RUNNER_TEMP/login.json"
      - name: Build, push, plan, apply
        env:
          MANAGER: tcp://manager.example.com:2376
          STACK: shop
          IMAGE: registry.example.com/shop/web:${{ github.sha }}
          MESSAGE: ${{ github.server_url }}/${{ github.repository }}/actions/runs/${{ github.run_id }}
          SWARM_CA: ${{ runner.temp }}/ca.pem
          SWARM_CERT: ${{ runner.temp }}/cert.pem
          SWARM_KEY: ${{ runner.temp }}/key.pem
          REGISTRY_LOGIN: ${{ runner.temp }}/login.json
        run: sh deploy.sh
