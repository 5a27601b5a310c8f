# Copy to .gitlab-ci.yml, and deploy.sh to the repository's root. SWARM_CA and REGISTRY_LOGIN are
# protected variables of the type "File": a job is told their paths. The swarm needs this rule:
#
#   swarm oidc-rule create shop --issuer gitlab --audience manager.example.com \
#       --claim project_id=ID --claim ref_protected=true --role deploy --stack shop
deploy:
  stage: deploy
  tags: [swarm]
  environment: production
  resource_group: deploy-shop
  timeout: 30m
  rules:
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  id_tokens:
    SWARM_ID_TOKEN:
      aud: manager.example.com
  variables:
    MANAGER: tcp://manager.example.com:2376
    STACK: shop
    IMAGE: registry.example.com/shop/web:$CI_COMMIT_SHA
    MESSAGE: $CI_PIPELINE_URL
    ID_TOKEN_FILE: "-"
  script:
    - printf '%s' "$SWARM_ID_TOKEN" | env -u SWARM_ID_TOKEN sh deploy.sh
