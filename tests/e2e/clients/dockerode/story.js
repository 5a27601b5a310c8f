// story.js SOCKET IMAGE STORY - what a program in Node does with dockerode, which names no version of
// the API, takes connections over by itself, and without a login sends a service's whole spec as its
// X-Registry-Auth. Fails by an exception.
'use strict';
const assert = require('node:assert/strict');
const { once } = require('node:events');
const { PassThrough } = require('node:stream');
const { buffer, text } = require('node:stream/consumers');
const { setTimeout: pause } = require('node:timers/promises');
const Docker = require('dockerode');
const tar = require('tar-stream');

const [socketPath, Image, story] = process.argv.slice(2);
const docker = new Docker({ socketPath });

async function until(isSo) {
  for (const end = Date.now() + 60e3; !(await isSo()); await pause(50)) assert.ok(Date.now() < end, `never so: ${isSo}`);
}

// A stream to write to, whose `text` is all that was written.
function sink() {
  const s = new PassThrough();
  s.text = '';
  return s.on('data', (bytes) => { s.text += bytes; });
}

function demultiplexed(stream) {
  const [out, err] = [sink(), sink()];
  docker.modem.demuxStream(stream, out, err);
  return { out, err };
}

async function pull() {
  const progress = await docker.pull(Image);
  const lines = await new Promise((resolve, reject) =>
    docker.modem.followProgress(progress, (error, all) => (error ? reject(error) : resolve(all))));
  assert.match(lines.at(-1).status, /^Status: /);
}

const stories = {
  async services() {
    const events = await docker.getEvents({ filters: { type: ['service'] } });
    const heard = events.pipe(sink());
    const secret = await docker.createSecret({ Name: 'key', Data: Buffer.from('hush').toString('base64') });
    const spec = (version) => ({
      Name: 'web',
      Mode: { Replicated: { Replicas: 2 } },
      UpdateConfig: { Parallelism: 0, Monitor: 1e8 },
      TaskTemplate: { ContainerSpec: {
        Image,
        Command: ['sh', '-c', `echo ${version} $(cat /run/secrets/key); exec sleep 1000`],
        StopGracePeriod: 0,
        Secrets: [{ SecretID: secret.id, SecretName: 'key', File: { Name: 'key', UID: '0', GID: '0', Mode: 0o400 } }],
      } },
    });
    const service = await docker.createService(spec('one'));
    const logs = await service.logs({ follow: true, stdout: true, stderr: true });
    const { out } = demultiplexed(logs);
    await until(() => out.text === 'one hush\n'.repeat(2));

    const updated = async () => service.update({ ...spec('two'), version: (await service.inspect()).Version.Index });
    await until(() => updated().catch((error) => assert.match(error.message, /out of sequence/)));
    await until(() => out.text.endsWith('two hush\n'.repeat(2)));
    await until(async () => (await service.inspect()).UpdateStatus?.State === 'completed');
    const tasks = await docker.listTasks({ filters: { service: ['web'], 'desired-state': ['running'] } });
    const [node] = await docker.listNodes();
    assert.deepEqual(tasks.map((t) => [t.Status.State, t.NodeID]), Array(2).fill(['running', node.ID]));
    const [listed] = await docker.listServices({ filters: { name: ['web'] }, status: true });
    assert.equal(listed.ServiceStatus.RunningTasks, 2);
    await assert.rejects(docker.createService(spec('again')), { statusCode: 409 });

    logs.destroy();
    await service.remove();
    await assert.rejects(service.inspect(), { statusCode: 404 });
    await until(() => heard.text.includes('"remove"') && heard.text.endsWith('\n'));
    events.destroy();
    const actions = heard.text.trim().split('\n').map((line) => JSON.parse(line).Action);
    assert.deepEqual([...new Set(actions)], ['create', 'update', 'remove']);
  },

  async run() {
    await pull();
    const [out, err] = [sink(), sink()];
    const [end, container] = await docker.run(Image, ['sh', '-c', 'echo out; echo err >&2; exit 7'], [out, err], { Tty: false });
    assert.equal(end.StatusCode, 7);
    await until(() => out.text === 'out\n' && err.text === 'err\n');
    assert.deepEqual(await container.logs({ stderr: true }), Buffer.from('\x02\0\0\0\0\0\0\x04err\n'));
    await container.remove();

    const terminal = sink();
    await docker.run(Image, ['tty'], terminal).then(([, c]) => c.remove());
    await until(() => /^\/dev\/.*\r\n$/.test(terminal.text));
  },

  async attach() {
    await pull();
    const container = await docker.createContainer({
      Image, Cmd: ['sh', '-c', 'cat; echo that was all >&2'], AttachStdin: true, OpenStdin: true, StdinOnce: true });
    const stream = await container.attach({ hijack: true, stream: true, stdin: true, stdout: true, stderr: true });
    const { out, err } = demultiplexed(stream);
    await container.start();
    const much = 'a line of input\n'.repeat(50000);
    await once(stream.end(much), 'end');
    assert.equal((await container.wait()).StatusCode, 0);
    await until(() => err.text === 'that was all\n');
    assert.ok(out.text === much, `it said ${out.text.length} bytes: ${out.text.slice(0, 200)}`);
    await container.remove();
  },

  async exec_and_archive() {
    await pull();
    const container = await docker.createContainer({ Image, Cmd: ['sleep', '1000'] });
    await container.start();
    await assert.rejects(container.start(), { statusCode: 304 });
    const pack = tar.pack();
    pack.entry({ name: 'in.txt' }, 'brought in\n');
    pack.finalize();
    await container.putArchive(pack, { path: '/tmp' });

    const exec = await container.exec({
      Cmd: ['sh', '-c', 'cat /tmp/in.txt - | tee /tmp/out.txt; exit 3'], AttachStdin: true, AttachStdout: true });
    const stream = await exec.start({ hijack: true, stdin: true });
    const { out } = demultiplexed(stream);
    await once(stream.end('typed\n'), 'end');
    await until(() => out.text === 'brought in\ntyped\n');
    assert.equal((await exec.inspect()).ExitCode, 3);
    const plain = await container.exec({ Cmd: ['echo', 'no upgrade'], AttachStdout: true });
    assert.equal((await buffer(await plain.start({}))).subarray(8).toString(), 'no upgrade\n');

    const extract = (await container.getArchive({ path: '/tmp/out.txt' })).pipe(tar.extract());
    const [header, content] = await once(extract, 'entry');
    assert.deepEqual([header.name, await text(content)], ['out.txt', 'brought in\ntyped\n']);
    await assert.rejects(container.getArchive({ path: '/nothing' }), { statusCode: 404 });
    assert.ok((await container.stats({ stream: false, 'one-shot': true })).memory_stats.usage > 0);
    await container.remove({ force: true });
  },
};

stories[story]().then(() => console.log('told to its end'));
