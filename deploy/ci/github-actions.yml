# Copy to .github/workflows/deploy.yml, and deploy.sh to the repository's root. The secrets SWARM_CA
# and REGISTRY_LOGIN of the environment "production" hold the files' contents. The swarm needs this rule:
#
#   swarm oidc-rule create shop --issuer github --audience manager.example.com \
#       --claim repository_id=ID --claim environment=production --role deploy --stack shop
name: deploy
on:
  push:
    branches: [main]
permissions:
  contents: read
  id-token: write
concurrency:
  group: deploy-shop
  cancel-in-progress: false
jobs:
  deploy:
    runs-on: [self-hosted, swarm]
    environment: production
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      # GitHub has no secret files. This step alone sees the contents, and starts no program; the
      # runner empties RUNNER_TEMP after each job.
      - name: Write the credentials
        env:
          CA: ${{ secrets.SWARM_CA }}
          LOGIN: ${{ secrets.REGISTRY_LOGIN }}
        run: |
          umask 077
          printf '%s\n' "$CA" >"$RUNNER_TEMP/ca.pem"
          printf '%s\n' "$LOGIN" >"$RUNNER_TEMP/login.json"
      - name: Build, push, deploy
        env:
          MANAGER: tcp://manager.example.com:2376
          STACK: shop
          IMAGE: registry.example.com/shop/web:${{ github.sha }}
          MESSAGE: ${{ github.server_url }}/${{ github.repository }}/actions/runs/${{ github.run_id }}
          SWARM_CA: ${{ runner.temp }}/ca.pem
          REGISTRY_LOGIN: ${{ runner.temp }}/login.json
          AUDIENCE: manager.example.com
          ID_TOKEN_FILE: "-"
        run: |
          printf 'Authorization: bearer %s' "$ACTIONS_ID_TOKEN_REQUEST_TOKEN" |
            curl -fsS -H @- "$ACTIONS_ID_TOKEN_REQUEST_URL&audience=$AUDIENCE" |
            env -u ACTIONS_ID_TOKEN_REQUEST_TOKEN sh deploy.sh
