"""A file that a command has written is on the disk when the command returns.

The disk is a loop device. A copy of its image has what a power cut at that moment would leave."""
import subprocess

from lib.backups import write_passphrase
from lib.programs import BUILT

SCRIPT = """
truncate -s 16M disk; mkfs.ext4 -q disk; mkdir now after; mount -o loop,commit=600 disk now
survives() { cp disk cut; mount -o loop cut after; cmp now/$1 after/$1; umount after; }
swarm volume backup -o now/new data; survives new
echo previous >now/old; sync -f now
swarm volume backup -o now/old no-such-volume && exit 1
grep -q previous now/old
swarm volume backup -o now/old data; survives old
swarm volume backup data >now/redirected; survives redirected
swarm backup --passphrase-file $1 now/state; survives state
swarm backup --passphrase-file $1 - >now/state2; survives state2
"""


def test_a_written_archive_survives_a_power_cut(lab, tmp_path):
    lab.up(1)
    lab.form_cluster(managers=("h1",))
    lab.swarm("h1", "volume", "create", "data")
    client = f'swarm() {{ {BUILT}/swarm -H unix://{lab.socket("h1")} "$@"; }}'
    subprocess.run(["unshare", "--mount", "sh", "-exc", client + SCRIPT, "-", write_passphrase(lab)],
                   cwd=tmp_path, check=True, timeout=60)
