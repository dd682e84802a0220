/**
 * Kills publishers and subscribers under load, and during an initial copy. Subscriptions run in all directions at
 * once, so each kill hits both roles. replication.test.ts runs this test.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { expect, it } from 'vitest';
import type { PostgresVersion } from '../../support/real-postgres.ts';
import { HeldCopy } from './held-copy.ts';
import { Link, sampledDirections } from './link.ts';
import type { Servers } from './servers.ts';

/** `ledger` has no key, so a transaction that is applied twice leaves a duplicate instead of an error. */
const SCHEMA = `CREATE TABLE accounts (id int PRIMARY KEY, balance int NOT NULL);
                CREATE TABLE ledger (transfer int, account int, amount int)`;
const ACCOUNTS = 10;
/** The pause between transfers. It leaves CPU time for the recovery. */
const PACE_MS = 60;

/** Commits transfers on a publisher until it is stopped. A transfer fails while its server is down. */
class Load {
  readonly link: Link;
  readonly #done: Promise<void>;
  #isStopped = false;
  #committed = 0;

  constructor(link: Link) {
    this.link = link;
    this.#done = this.#run();
  }

  async #run(): Promise<void> {
    for (let transfer = 1; !this.#isStopped; transfer++) {
      const steps = [1, -1].map((sign) => {
        const account = (transfer + sign + 1) % ACCOUNTS;
        return `UPDATE accounts SET balance = balance + ${sign * transfer} WHERE id = ${account};
                INSERT INTO ledger VALUES (${transfer}, ${account}, ${sign * transfer})`;
      });
      await this.link.commit(steps.join(';')).then(
        () => (this.#committed = transfer),
        () => undefined,
      );
      await pause(PACE_MS);
    }
  }

  /** Waits until the subscriber has transfers that begin after this call. It must never show part of a transfer. */
  async whenApplying(): Promise<void> {
    const { subscriber, name } = this.link;
    const wanted = this.#committed + 10;
    subscriber.disconnect();
    await subscriber.servers.until(`new transfers in ${name}`, async () => {
      const [[last, sum] = []] = await subscriber.query(
        'SELECT max(transfer), (SELECT sum(balance) FROM accounts) FROM ledger',
      );
      expect(sum).toBe('0');
      return Number(last) >= wanted;
    });
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#done;
  }
}

export function testCrashes(shared: () => Servers, versions: readonly PostgresVersion[]): void {
  it('applies every transaction exactly once when either side is killed', async (context) => {
    const servers = shared();
    const { cluster } = servers;
    // The leader of one range starts all subscriptions, so the node that is killed also runs this copy.
    const copy = await HeldCopy.start(servers);
    const loads = await Promise.all(
      sampledDirections(versions, '18').map(async (direction) => {
        const link = await Link.create(servers, 'crash', direction, SCHEMA);
        await link.commit(
          `INSERT INTO accounts SELECT n, 0 FROM generate_series(0, ${ACCOUNTS - 1}) n`,
        );
        const load = new Load(link);
        context.onTestFinished(() => load.stop());
        return load;
      }),
    );
    const links = loads.map(({ link }) => link);
    const whenApplying = () => Promise.all(loads.map((load) => load.whenApplying()));

    // Each kill of a node takes seconds, so the slots are served by a node that also runs a subscription.
    const [inbound] = await Promise.all(
      links
        .filter(({ subscriber }) => subscriber.server === 'quorate')
        .map((link) => link.subscribe().then(() => link)),
    );
    const nodeOfSubscription = `SELECT node FROM quorate_subscriptions WHERE name = '${inbound?.name}'`;
    const victim = cluster.node(Number(await inbound?.subscriber.value(nodeOfSubscription)));
    const ports = [victim, ...cluster.nodes.filter((node) => node !== victim)].map(
      ({ sqlPort }) => sqlPort,
    );
    for (const link of links.filter(({ publisher }) => publisher.server === 'quorate'))
      await link.subscribe({ conninfo: link.publisher.conninfo(undefined, ports) });
    await whenApplying();

    await cluster.kill(victim.id);
    await Promise.all([whenApplying(), copy.whenHeld()]);
    cluster.startNode(victim.id);

    await Promise.all(versions.map((version) => servers.postgres(version).kill()));
    await Promise.all(versions.map((version) => servers.postgres(version).restart()));
    await cluster.whenReady();
    await Promise.all([whenApplying(), copy.finish()]);

    await Promise.all(
      loads.map(async (load) => {
        await load.stop();
        await load.link.catchUp({ allowsErrors: true });
        await load.link.compare(['accounts', 'ledger']);
        await load.link.drop();
      }),
    );
  });
}
