/** The scenarios of the rules about change feeds, and about the services that build on them. */
import { vi } from 'vitest';
import { must } from '../../../base/assert.ts';
import { TABLES_SPAN } from '../../../base/kv/keyspace.ts';
import type { KvFeed } from '../../../base/kv/kv-feed.ts';
import { intersectSpans } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { RowFeed } from '../../../sql/feed/row-feed.ts';
import type { Steps } from '../../../base/steps.ts';
import type { CopyRun } from '../../../sql/objects/table/online/copy-job.ts';
import { CopyJob } from '../../../sql/objects/table/online/copy-job.ts';
import { DEFAULT_SETTINGS } from '../../../src/app/node/config.ts';
import { withBroken } from '../../../src/app/sim/mutants.ts';
import { withBulkSizes } from '../../../src/app/sim/small-bulk.ts';
import { silentLogger } from '../../../src/app/sim/world.ts';
import { EtcdSetting, ROOT } from '../etcd-setting.ts';
import { LEFT, RIGHT } from '../reshaping.ts';
import type { Client } from '../setting.ts';
import { remove } from '../../support/etcd-requests.ts';
import type { Scenarios, Stage } from './stage.ts';
import { increment, onStage, read } from './stage.ts';

/** With this size, each change fills a batch. */
const TINY_BATCHES = { feedBatchBytes: 1 };
const CREATE_SLOT = `SELECT FROM pg_create_logical_replication_slot('s', 'test_decoding')`;
const SLOT_CHANGES = `pg_logical_slot_peek_changes('s', NULL, NULL)`;

/** Opens a feed of the ranges from `LEFT` to `last`. */
function openFeed({ at }: Stage, node: number, after: Timestamp, last = LEFT): KvFeed {
  const { start } = must(at.replica(node, LEFT)).state.descriptor;
  const { end } = must(at.replica(node, last)).state.descriptor;
  const span = must(intersectSpans({ start, end }, TABLES_SPAN));
  return at
    .node(node)
    .kv.feed({ spans: [span], after, isPrompt: true, signal: new AbortController().signal });
}

/** Counts the changes that the feed delivers until it is resolved at `ts`. */
async function countUpTo(feed: KvFeed, ts: Timestamp): Promise<{ changes: number }> {
  feed.resolveSoon(ts);
  for (let changes = 0; ;) {
    const batch = await feed.next();
    changes += batch.changes.length;
    if (batch.resolved >= ts) return { changes };
  }
}

async function firstChanges<Batch extends { readonly changes: readonly unknown[] }>(feed: {
  next(): Promise<Batch>;
}): Promise<Batch> {
  for (;;) {
    const batch = await feed.next();
    if (batch.changes.length > 0) return batch;
  }
}

/** Lets the history of a single node expire, and collects it. The node is paused meanwhile, which costs no events. */
async function expireHistory(stage: Stage): Promise<void> {
  const { process } = stage.cluster.at(1);
  for (let i = 0; i < 2; i++) {
    process?.pause();
    await stage.world.run(DEFAULT_SETTINGS.historyMs + 60_000);
    process?.resume();
    await stage.world.run(3000);
  }
  await stage.sql(1, 'VACUUM');
}

export const FEEDS = {
  'FEED-1': {
    violation: 'a feed passes a prepared write',
    play: onStage(async (stage) => {
      const feed = openFeed(stage, 3, await stage.gather(3));
      stage.holdCommitDecisions();
      await stage.sql(3, increment(1, 101), increment(2));
      return stage.finish(countUpTo(feed, await stage.gather(3)));
    }),
    intact: { changes: 2 },
    broken: { changes: 1 },
  },
  'FEED-2': {
    violation: "a deposed leader resolves a feed past its successor's commit",
    play: onStage(async (stage) => {
      const feed = openFeed(stage, 1, await stage.gather(1));
      await stage.transferUnnoticed();
      await stage.sql(2, increment(1));
      stage.holdLinks([2], [1]);
      return stage.finish(countUpTo(feed, await stage.gather(3)));
    }),
    intact: { changes: 1 },
    broken: { changes: 0 },
  },
  'FEED-3': {
    violation: 'a feed delivers a change that a later snapshot lacks',
    play: onStage(async (stage) => {
      // Nodes 4 and 5 can commit without the acceptors.
      await stage.at.move(LEFT, [1, 4, 5]);
      await stage.at.lead(LEFT, 4);
      const feed = openFeed(stage, 4, await stage.gather(4));
      const writer = await stage.connect(4, 'BEGIN', increment(1));
      stage.holdLinks([4, 5], [1, 2, 3]);
      const beforeCommit = stage.leap(4);
      void writer.send('COMMIT');
      const snapshot = firstChanges(feed).then(() => stage.at.node(2).clock.gather());
      return { isCovered: (await stage.finish(snapshot)) > beforeCommit };
    }, 5),
    intact: { isCovered: true },
    broken: { isCovered: false },
  },
  'FEED-4': {
    violation: 'a feed delivers half of a transaction',
    play: onStage(async (stage) => {
      const feed = openFeed(stage, 3, await stage.gather(3), RIGHT);
      await stage.sql(3, increment(1, 101));
      stage.holdLinks([2], [3]);
      return stage.finish(countUpTo(feed, await stage.gather(1)));
    }),
    intact: { changes: 2 },
    broken: { changes: 1 },
  },
  'FEED-5': {
    violation: 'a consumer that resumes after the first batch of a transaction misses the rest',
    play: onStage(async (stage) => {
      const before = await stage.gather(1);
      await stage.sql(1, increment(1, 2));
      const first = await withBulkSizes(TINY_BATCHES, () =>
        stage.finish(firstChanges(openFeed(stage, 1, before))),
      );
      const resumed = await stage.finish(
        countUpTo(openFeed(stage, 1, first.resolved), await stage.gather(1)),
      );
      return { first: first.changes.length, resumed: resumed.changes };
    }, 1),
    intact: { first: 1, resumed: 2 },
    broken: { first: 1, resumed: 0 },
  },
  'FEED-6': {
    violation: 'garbage collection removes the changes that a replication slot has not sent',
    play: onStage(async (stage) => {
      const client = await stage.connect(1, CREATE_SLOT, increment(1));
      await expireHistory(stage);
      return client.run(`SELECT count(*) FROM ${SLOT_CHANGES} WHERE data LIKE '%UPDATE%'`);
    }, 1),
    intact: '1',
    broken: '72000',
  },
  'FEED-7': {
    violation: 'a change is decoded by a later schema',
    play: onStage(async (stage) => {
      const ids = await stage.sql(
        1,
        `SELECT oid, 't'::regclass::oid FROM pg_database WHERE datname = current_database()`,
      );
      const [database = 0, ...tableIds] = ids.split(' ').map(Number);
      const options = {
        database,
        tableIds,
        after: await stage.gather(1),
        scratch: undefined,
        signal: new AbortController().signal,
      };
      await stage.sql(1, increment(1), 'ALTER TABLE t RENAME n TO later');
      // Both commits arrive in one batch once all ranges have closed their timestamps.
      await stage.world.run(3000);
      const { changes } = await stage.finish(
        RowFeed.open(stage.at.node(1).kv, options).then(firstChanges),
      );
      return changes[0]?.table.columns.map(({ name }) => name);
    }, 1),
    intact: ['id', 'n', 'pad'],
    broken: ['id', 'later', 'pad'],
  },
  'FEED-8': {
    violation: 'a feed misses a change that its leader got in a Raft snapshot',
    play: onStage(async (stage) => {
      const before = await stage.gather(1);
      await stage.sql(1, increment(1));
      await stage.at.move(LEFT, [1, 2, 4]);
      await stage.at.lead(LEFT, 4);
      return stage.finish(countUpTo(openFeed(stage, 4, before), await stage.gather(4)));
    }, 4),
    intact: { changes: 1 },
    broken: { changes: 0 },
  },
  'SLOT-1': {
    violation: 'the LSNs of a transaction depend on how its batches are cut',
    play: onStage(async (stage) => {
      const client = await stage.connect(1, CREATE_SLOT, increment(1, 2));
      const peek = (): Promise<string> => client.run(`SELECT lsn FROM ${SLOT_CHANGES}`);
      return { isRepeatable: (await peek()) === (await withBulkSizes(TINY_BATCHES, peek)) };
    }, 1),
    intact: { isRepeatable: true },
    broken: { isRepeatable: false },
  },
  'SCHEMA-1': {
    violation: 'an online rewrite loses a commit between its copy and its table lock',
    play: onStage(async (stage) => {
      const writer = await stage.connect(1);
      function* copyThenWrite(this: CopyJob, run: CopyRun): Steps<void> {
        yield* this.copy(run);
        yield writer.send(increment(1));
      }
      vi.spyOn(CopyJob.prototype, 'copy').mockImplementationOnce(copyThenWrite);
      return withBulkSizes({ onlineRowsMin: 1 }, () =>
        stage.sql(1, 'ALTER TABLE t ALTER n TYPE bigint USING n + 10', read(1)),
      );
    }, 1),
    intact: '11',
    broken: '10',
  },
  'SUB-1': {
    violation: 'a subscription applies a transaction again after a crash',
    play: onStage(async (stage) => {
      const { at, world, cluster } = stage;
      const machine = cluster.at(1);
      const startSubscriber = (): Promise<Client> => {
        must(machine.sessions).subscriptions.start(silentLogger);
        return world.settle(at.setting.connect(1, 'subscriber', 'u', 1000));
      };
      const untilArrived = async (client: Client, n: number): Promise<void> => {
        while ((await client.run(`SELECT FROM log WHERE n = ${n}`)) === 'SELECT 0')
          await client.run('SELECT pg_sleep(0.04)');
      };
      const table = 'CREATE TABLE log (n int)';
      await stage.sql(1, 'CREATE DATABASE subscriber', table, 'CREATE PUBLICATION p FOR TABLE log');
      const before = await startSubscriber();
      await at.setting.all(before, [
        table,
        `CREATE SUBSCRIPTION s CONNECTION 'host=sim1 dbname=quorate' PUBLICATION p WITH (copy_data = false)`,
      ]);
      // The disk is so slow that no further commit becomes durable between the row's arrival and the crash.
      machine.syncDelayMs = () => 100;
      await stage.sql(1, 'INSERT INTO log VALUES (1)');
      await world.settle(untilArrived(before, 1));
      cluster.crash(1);
      machine.syncDelayMs = undefined;
      await at.boot(1);
      await stage.sql(1, 'INSERT INTO log VALUES (2)');
      const after = await startSubscriber();
      await world.settle(untilArrived(after, 2));
      return world.settle(after.run('SELECT array_agg(n ORDER BY n) FROM log'));
    }, 1),
    intact: 'SELECT 1 {1,2}',
    broken: 'SELECT 1 {1,1,2}',
  },
  'BACKUP-1': {
    violation: 'a continuous backup has a gap after an outage of its store',
    play: onStage(async (stage) => {
      const { stores } = stage.cluster;
      const client = await stage.connect(1, `BACKUP TO 'file:b' WITH (continuous)`, increment(1));
      await stage.world.run(3000);
      let failures = 0;
      stores.fault = ({ kind, path }) => {
        if (kind !== 'create' || !path.includes('/manifests/')) return undefined;
        failures++;
        return 'error';
      };
      await client.run(increment(1));
      await stage.untilBlocked();
      const duringOutage = await client.run('SELECT clock_timestamp()');
      await stage.at.until(() => failures > 0);
      await expireHistory(stage);
      stores.fault = () => undefined;
      await client.run(`BACKUP TO 'file:b' WITH (incremental)`);
      return client.run(
        `RESTORE TABLE t AS restored FROM 'file:b' AS OF SYSTEM TIME '${duringOutage}'`,
        'SELECT n FROM restored WHERE id = 1',
      );
    }, 1),
    intact: '2',
    broken: '22023',
  },
  'ETCD-1': {
    violation: "etcd's revision does not rise with a deletion",
    play: async (broken) => {
      const etcd = await EtcdSetting.start({}, 1);
      const before = await etcd.put(1, 'key', 'value');
      await withBroken(broken, () => etcd.settle(etcd.at(1).deleteRange(remove('key'), ROOT)));
      return { hasRisen: (await etcd.revision(1)) > before };
    },
    intact: { hasRisen: true },
    broken: { hasRisen: false },
  },
} satisfies Scenarios;
