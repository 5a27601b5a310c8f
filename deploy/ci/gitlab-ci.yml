# Copy to .gitlab-ci.yml, and deploy.sh to the repository's root. SWARM_CA, SWARM_CERT, SWARM_KEY and
# REGISTRY_LOGIN are protected variables of the type "File": a job is told their paths.
deploy:
  stage: deploy
  tags: [swarm]
  environment: production
  resource_group: deploy-shop
  timeout: 30m
  rules:
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  variables:
    MANAGER: tcp://manager.example.com:2376
    STACK: shop
    IMAGE: registry.example.com/shop/web:$CI_COMMIT_SHA
    MESSAGE: $CI_PIPELINE_URL
  script:
    - sh deploy.sh
