/**
 * Tests a cluster on three emulated hosts, each with its own address and certificate. Outside clients know only a
 * password and the CA certificate. Through the operator's actions, no data may be lost and the clients' history must be
 * strictly serializable. `test/e2e/chaos.test.ts` covers network faults.
 */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { explain } from '../../src/app/check/check-history.ts';
import { BankWorkload } from '../e2e/bank-workload.ts';
import { ListWorkload } from '../e2e/list-workload.ts';
import type { ProcessCluster } from '../support/process-cluster.ts';
import { scaledSample } from '../support/property-runs.ts';
import { findProgram } from '../support/psql.ts';
import { LOGIN, caFileOf, certify, startOnHosts } from './host-cluster.ts';
import { HostNetwork } from './host-network.ts';

const NODES = [1, 2, 3];
const others = (id: number): number[] => NODES.filter((each) => each !== id);
const whyNot = HostNetwork.whyNot();
if (whyNot !== undefined) console.log(`hosts of their own are not tried: ${whyNot}`);

describe.skipIf(whyNot !== undefined)('a cluster of three hosts', () => {
  let network: HostNetwork;
  let cluster: ProcessCluster;
  let bank: BankWorkload;
  let lists: ListWorkload;

  const progress = async (...ids: number[]): Promise<void> => {
    await Promise.all([bank.progress(4, ...ids), lists.progress(5, ...ids)]);
  };

  const logHas = (id: number, text: string): Promise<true> =>
    cluster.until(`"${text}" in the log of node ${id}`, () => {
      const log = fs.readFileSync(path.join(cluster.node(id).dir, 'log'), 'utf8');
      return log.includes(text) || undefined;
    });

  beforeAll(async () => {
    network = await HostNetwork.create(NODES.length);
    cluster = await startOnHosts(network, { isJoined: true });
    bank = new BankWorkload(cluster);
    await bank.setUp();
    bank.start();
    lists = new ListWorkload(cluster, 11);
    await lists.start();
  });

  afterAll(async () => {
    await cluster.stop();
    network.remove();
  });

  it.skipIf(!findProgram('psql'))(
    'serves a remote psql whose connection string lists all three hosts',
    async () => {
      await progress(...NODES);
      await cluster.kill(1);
      const hosts = NODES.map((id) => network.address(id)).join(',');
      const ports = NODES.map((id) => cluster.node(id).sqlPort).join(',');
      const [command = '', ...rest] = network.on(3);
      const settings = `host=${hosts} port=${ports} user=${LOGIN.user} dbname=quorate target_session_attrs=read-write`;
      const psql = [
        'psql',
        settings,
        '-Atc',
        'SELECT inet_server_addr(), sum(balance) FROM account',
      ];
      const env = {
        ...process.env,
        PGPASSWORD: LOGIN.password,
        PGSSLMODE: 'verify-full',
        PGSSLROOTCERT: caFileOf(cluster),
      };
      const output = execFileSync(command, [...rest, ...psql], { env, encoding: 'utf8' });
      expect(output).toBe(`${network.address(2)}|40000\n`);
      cluster.startNode(1);
      await progress(...NODES);
    },
  );

  it('reloads certificates while running', async () => {
    for (const id of NODES) await certify(cluster.node(id));
    for (const id of NODES) await logHas(id, 'loaded the new certificate files');
    await progress(...NODES);
  });

  it('survives a rolling restart of the hosts', async () => {
    for (const id of scaledSample(NODES)) {
      await cluster.kill(id, 'SIGTERM');
      await progress(...others(id));
      cluster.startNode(id);
      await progress(...NODES);
    }
  });

  it('has lost no write, and its history is strictly serializable', async () => {
    await bank.stop();
    const verdict = await lists.verdict();
    expect(bank.violations).toEqual([]);
    const nothing = { lost: [], doubled: [], uncommitted: [], wrongAccounts: [] };
    for (const id of NODES) expect(await bank.verify(id)).toEqual(nothing);
    expect(explain(verdict)).toContain('\nstrictly serializable\n');
  });
});
