"""Images of our own making in the registry of a lab."""


def push(lab, image, name, damage=None, tag="v1"):
    """Puts an image of lib/image_tools.py into the lab's registry; `damage` is called with the path
    of its first layer there. Gives the reference."""
    disk = f"{lab.dir}/registry/data/docker/registry/v2"
    url = lab.run("registry", "url").stdout.strip()
    manifest = image.manifest_bytes()
    script = ["set -e"]
    for blob, data in image.blobs.items():
        path = f"{lab.dir}/registry/{blob[7:]}"
        with open(path, "wb") as f:
            f.write(data)
        script.append(f"to=$(curl -sSf -X POST -D - -o /dev/null {url}/v2/{name}/blobs/uploads/ | tr -d '\\r' | "
                      f"sed -n 's/^[Ll]ocation: //p')\n"
                      f"curl -sSf -X PUT -H 'Content-Type: application/octet-stream' --data-binary @{path} "
                      f"\"$to&digest={blob}\"")
    with open(f"{lab.dir}/registry/manifest", "wb") as f:
        f.write(manifest)
    script.append(f"curl -sSf -X PUT -H 'Content-Type: {image.manifest['mediaType']}' "
                  f"--data-binary @{lab.dir}/registry/manifest {url}/v2/{name}/manifests/{tag}")
    lab.exec("registry", "sh", "-c", "\n".join(script))
    if damage is not None:
        layer = image.manifest["layers"][0]["digest"][7:]
        damage(f"{disk}/blobs/sha256/{layer[:2]}/{layer}/data")
    return lab.run("registry", "address").stdout.strip() + f"/{name}:{tag}"
