# Every kind of resource, once with its defaults and once with its settings. See test_terraform.py.
terraform {
  required_providers {
    docker = { source = "kreuzwerker/docker" }
  }
}

variable "image" {}
variable "registry" {}
variable "disk" {}
variable "plugin" {}
variable "architecture" {}

provider "docker" {
  registry_auth {
    address       = "http://${var.registry}"
    auth_disabled = true
  }
}

locals {
  serve = ["httpd", "-f", "-h", "/www"]
}

resource "docker_image" "pulled" {
  name         = var.image
  keep_locally = true
}

resource "docker_image" "built" {
  name         = "${var.registry}/in/no-registry:1"
  keep_locally = true
  build {
    context    = "context"
    build_args = { BASE = docker_image.pulled.name }
  }
}

resource "docker_tag" "release" {
  source_image = docker_image.built.name
  target_image = "${var.registry}/release:1"
}

resource "docker_registry_image" "release" {
  name                 = docker_tag.release.target_image
  insecure_skip_verify = true
  keep_remotely        = true
}

resource "docker_network" "plain" {
  name = "plain"
}

resource "docker_network" "app" {
  name    = "app"
  ipv6    = true
  options = { "com.docker.network.driver.mtu" = "1400" }
  ipam_config {
    subnet      = "10.90.0.0/16"
    gateway     = "10.90.0.1"
    ip_range    = "10.90.1.0/24"
    aux_address = { router = "10.90.0.9" }
  }
  ipam_config {
    subnet  = "fd00:90::/64"
    gateway = "fd00:90::9"
  }
  labels {
    label = "tier"
    value = "front"
  }
}

resource "docker_network" "wide" {
  name       = "wide"
  driver     = "overlay"
  attachable = true
}

resource "docker_network" "shut" {
  name     = "shut"
  driver   = "overlay"
  internal = true
  ipam_config {
    subnet  = "10.91.0.0/24"
    gateway = "10.91.0.1"
  }
}

resource "docker_volume" "plain" {
  name = "plain"
}

resource "docker_volume" "memory" {
  name        = "memory"
  driver_opts = { type = "tmpfs", device = "tmpfs" }
  labels {
    label = "backup"
    value = "no"
  }
}

resource "docker_plugin" "logger" {
  name                  = var.plugin
  alias                 = "logger"
  env                   = ["MODE=work", "NAME=terraform"]
  grant_all_permissions = true
  force_destroy         = true
}

resource "docker_secret" "key" {
  name = "key"
  data = base64encode("secret")
  labels {
    label = "owner"
    value = "api"
  }
}

resource "docker_config" "settings" {
  name = "settings"
  data = base64encode("a=b")
}

resource "docker_container" "plain" {
  name    = "plain"
  image   = docker_image.built.image_id
  command = local.serve
}

resource "docker_container" "privileged" {
  name         = "privileged"
  image        = docker_image.pulled.image_id
  command      = ["sleep", "1000"]
  privileged   = true
  network_mode = "host"
  pid_mode     = "host"
  userns_mode  = "host"
}

resource "docker_container" "web" {
  name               = "web"
  image              = docker_image.pulled.image_id
  entrypoint         = ["env"]
  command            = local.serve
  network_mode       = docker_network.app.name
  hostname           = "web"
  domainname         = "shop.test"
  env                = ["MODE=live"]
  user               = "0:0"
  group_add          = ["staff"]
  working_dir        = "/www"
  init               = true
  restart            = "on-failure"
  max_retry_count    = 3
  memory             = 64
  memory_swap        = 128
  memory_reservation = 32
  cpu_shares         = 512
  cpu_set            = "0"
  cpus               = "0.5"
  shm_size           = 8
  dns                = ["10.77.0.254"]
  dns_opts           = ["ndots:2"]
  dns_search         = ["shop.test"]
  log_driver         = "json-file"
  log_opts           = { max-size = "1m" }
  security_opts      = ["no-new-privileges:true"]
  stop_signal        = "SIGINT"
  stop_timeout       = 1
  sysctls            = { "net.core.somaxconn" = "512" }
  tmpfs              = { "/run" = "size=1m" }
  networks_advanced {
    name         = docker_network.app.name
    aliases      = ["shop"]
    ipv4_address = "10.90.0.20"
  }
  networks_advanced {
    name    = docker_network.wide.name
    aliases = ["far"]
  }
  ports { # the provider sorts them
    internal = 53
    protocol = "udp"
    ip       = "127.0.0.1"
  }
  ports {
    internal = 80
    external = 8080
  }
  capabilities {
    drop = ["CAP_MKNOD"]
  }
  devices {
    host_path      = "/dev/null"
    container_path = "/dev/nothing"
    permissions    = "rw"
  }
  device_read_bps {
    path = var.disk
    rate = 100000000
  }
  healthcheck {
    test     = ["CMD", "true"]
    interval = "10s"
    retries  = 2
  }
  host {
    host = "gateway"
    ip   = "host-gateway"
  }
  labels {
    label = "tier"
    value = "front"
  }
  mounts {
    type   = "volume"
    source = docker_volume.memory.name
    target = "/cache"
    volume_options {
      no_copy = true
    }
  }
  mounts {
    type   = "tmpfs"
    target = "/scratch"
    tmpfs_options {
      size_bytes = 1048576
    }
  }
  volumes {
    volume_name    = docker_volume.plain.name
    container_path = "/data"
  }
  ulimit {
    name = "nofile"
    soft = 512
    hard = 1024
  }
  upload {
    file    = "/etc/motd"
    content = "hello"
  }
}

resource "docker_service" "agent" {
  name = "agent"
  mode {
    global = true
  }
  task_spec {
    container_spec {
      image   = "${docker_image.built.name}@${docker_image.built.image_id}"
      command = ["sh", "-c", "trap exit TERM; sleep 1000 & wait"]
    }
    placement {
      constraints = ["node.role==manager"]
      platforms {
        os           = "linux"
        architecture = var.architecture
      }
    }
  }
}

resource "docker_service" "api" {
  name = "api"
  labels {
    label = "tier"
    value = "back"
  }
  mode {
    replicated {
      replicas = 2
    }
  }
  task_spec {
    container_spec {
      image             = docker_image.pulled.repo_digest
      command           = ["sh", "-c"]
      args              = ["trap exit TERM; httpd -f -h /www & wait"]
      env               = { MODE = "live" }
      hostname          = "api"
      dir               = "/www"
      groups            = ["staff"]
      cap_drop          = ["CAP_MKNOD"]
      read_only         = true
      stop_grace_period = "1m"
      sysctl            = { "net.core.somaxconn" = "512" }
      secrets {
        secret_id   = docker_secret.key.id
        secret_name = docker_secret.key.name
        file_name   = "key"
      }
      configs {
        config_id   = docker_config.settings.id
        config_name = docker_config.settings.name
        file_name   = "/settings"
      }
      dns_config {
        nameservers = ["10.77.0.254"]
      }
      healthcheck {
        test     = ["CMD", "true"]
        interval = "1s"
      }
      hosts {
        host = "db"
        ip   = "10.1.2.3"
      }
      mounts {
        type   = "tmpfs"
        target = "/scratch"
      }
    }
    log_driver {
      name    = "json-file"
      options = { max-size = "1m" }
    }
    networks_advanced {
      id      = docker_network.shut.id
      aliases = ["backend"]
    }
    resources {
      limits {
        memory_bytes = 67108864
      }
    }
    restart_policy {
      condition    = "on-failure"
      delay        = "3s"
      max_attempts = 4
      window       = "10s"
    }
  }
  update_config {
    parallelism = 2
    order       = "start-first"
  }
  rollback_config {
    delay = "1s"
  }
  endpoint_spec {
    ports {
      target_port    = 80
      published_port = 8081
    }
  }
}
