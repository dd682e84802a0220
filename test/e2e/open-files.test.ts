/** Runs a real node out of file descriptors. Needs `prlimit`. */
import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import http2 from 'node:http2';
import net from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { must } from '../../base/assert.ts';
import type { WireClient } from '../../src/app/client/wire-client.ts';
import { freePorts } from '../support/free-ports.ts';
import { ProcessCluster } from '../support/process-cluster.ts';

const SPILL =
  "SET work_mem = '64kB'; SELECT * FROM unnest(array_fill(repeat('x', 1000), ARRAY[150])) ORDER BY 1";

describe.skipIf(spawnSync('prlimit').error !== undefined)('a node that may open 256 files', () => {
  let cluster: ProcessCluster;
  let client: WireClient;
  let etcdPort: number;

  beforeAll(async () => {
    etcdPort = must((await freePorts(1))[0]);
    cluster = await ProcessCluster.start({
      nodes: 1,
      flags: ['--etcd-port', String(etcdPort)],
      prepare: () => Promise.resolve({ prefix: ['prlimit', '--nofile=256:256'] }),
    });
    client = await cluster.connect(1);
  });
  afterAll(() => cluster.stop());

  it('outlasts a time without any free descriptor', async () => {
    const setLimit = (count: number): unknown =>
      execFileSync('prlimit', [`--pid=${cluster.pidOf(1)}`, `--nofile=${count}:256`]);
    onTestFinished(() => void setLimit(256));
    setLimit(3);
    await client.query('CREATE TABLE a AS SELECT 1 AS n');
    await expect(client.query(SPILL)).rejects.toMatchObject({ code: '53000' });
    // The node measures its usage and scrubs its files once per second.
    await sleep(2200);
    setLimit(256);
    await (await cluster.connect(1)).query(SPILL);
  });

  it('refuses the clients that do not fit on every port, and serves the others', async () => {
    expect(await client.query('SHOW max_connections')).toMatchObject([{ rows: [['91']] }]);
    const { host, sqlPort, httpPort } = cluster.first;
    const idle: net.Socket[] = [];
    for (const port of [etcdPort, sqlPort, httpPort, cluster.peerPortOf(1)]) {
      for (let i = 0; i < 150; i++) {
        const socket = net.connect(port, host).on('error', () => undefined);
        idle.push(socket);
        await once(socket, 'connect');
      }
    }
    await expect(cluster.connect(1)).rejects.toThrow('limit of 256 open files');
    expect((await fetch(`http://${host}:${etcdPort}/health`)).status).toBe(503);
    const grpc = http2.connect(`http://${host}:${etcdPort}`).on('error', () => undefined);
    expect(String((await once(grpc, 'goaway'))[2])).toContain('open files');
    expect(await cluster.status(1)).toMatchObject({ isReady: true });
    await client.query(SPILL);
    for (const socket of idle) socket.destroy();
    await cluster.until('a free descriptor', () => cluster.connect(1).catch(() => undefined));
  });
});
