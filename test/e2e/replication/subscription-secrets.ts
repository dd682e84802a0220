/** Tests what operators see of a subscription to PostgreSQL: the row of a conflict, and never the password. */
import fs from 'node:fs';
import path from 'node:path';
import { expect, it } from 'vitest';
import { Command } from '../../support/command.ts';
import type { Servers } from './servers.ts';
import { SECURED } from './servers.ts';

export function testSubscriptionSecrets(shared: () => Servers): void {
  it('a stopped subscription shows its row to operators, and never shows its password', async () => {
    const servers = shared();
    const source = await servers.createDatabase('15', 'secrets');
    const target = await servers.createDatabase('quorate', 'secrets');
    await source.query('CREATE TABLE t (id int PRIMARY KEY); CREATE PUBLICATION p FOR TABLE t');
    await target.query('CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (424242)');
    const create = `CREATE SUBSCRIPTION secrets CONNECTION '${source.conninfo(SECURED)}' PUBLICATION p`;
    const session = await target.connect();
    await session.execute(create, []);
    const shown = [
      await target.query(`SELECT query FROM pg_stat_activity WHERE pid = ${session.processId}`),
      await target.query(
        "SELECT query FROM pg_stat_queries WHERE query LIKE '%SUBSCRIPTION secrets%'",
      ),
    ];
    session.close();
    expect(shown.map((rows) => rows.length)).toEqual([1, 1]);

    await target.until("SELECT state = 'streaming' FROM quorate_subscriptions");
    await source.query('INSERT INTO t VALUES (424242)');
    await target.until("SELECT state = 'stopped' FROM quorate_subscriptions");
    const lsn = await target.value('SELECT error_lsn FROM quorate_subscriptions');
    const skip = `ALTER SUBSCRIPTION secrets SKIP (lsn = '${lsn}')`;
    const doctor = new Command(['doctor', '--url', target.url()]);
    await new Promise((resolve) => doctor.child.once('close', resolve));
    const { nodes } = servers.cluster;
    const logs = nodes.map(({ dir }) => fs.readFileSync(path.join(dir, 'log'), 'utf8')).join('');
    for (const text of [doctor.output, logs]) {
      expect(text).toContain('(id)=(424242)');
      expect(text).toContain(skip);
    }
    const statuses = await Promise.all(nodes.map(({ id }) => servers.cluster.status(id)));
    expect(JSON.stringify(statuses.map((each) => each?.subscriptions))).not.toContain('424242');
    expect(JSON.stringify([shown, doctor.output, logs, statuses])).not.toContain(SECURED.password);

    await target.query('DROP SUBSCRIPTION secrets');
    const slots = "SELECT count(*) FROM pg_replication_slots WHERE database = 'secrets'";
    expect(await source.value(slots)).toBe('0');
  });
}
