/** Tests that a role does not delay the writers of rows that it may not read (TXN-22). */
import { describe, expect, it } from 'vitest';
import { Setting } from './setting.ts';

const SCHEMA = `CREATE ROLE tenant; CREATE TABLE member (who name, owner text); INSERT INTO member VALUES ('tenant', 'tenant');
  CREATE FUNCTION is_mine(text) RETURNS bool STABLE LANGUAGE plpgsql AS $$ BEGIN RETURN $1 = current_user; END $$;
  GRANT SELECT ON member TO tenant`;
const PLAIN = 'CREATE TABLE t (k int PRIMARY KEY, owner text, v int)';
const PARTITIONED = `${PLAIN} PARTITION BY RANGE (k); CREATE TABLE part PARTITION OF t DEFAULT`;
const ROWS = "INSERT INTO t VALUES (1, 'other', 0), (2, 'tenant', 0)";
const policy = (using: string): string =>
  `ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON t USING (${using}); GRANT ALL ON t TO tenant`;
const BY_USER = policy('owner = current_user');
const BY_MEMBER = policy('owner IN (SELECT owner FROM member WHERE who = current_user)');
const BY_EXISTS = policy(
  'EXISTS (SELECT FROM member m WHERE m.owner = t.owner OR m.who < t.owner AND false)',
);
const VIEW = 'CREATE VIEW w AS SELECT * FROM t WHERE is_mine(owner); GRANT ALL ON w TO tenant';
const DEFINER = `CREATE FUNCTION mine(int) RETURNS bigint SECURITY DEFINER LANGUAGE plpgsql
  AS $$ BEGIN RETURN (SELECT count(v) FROM t WHERE k = $1 AND reverse(owner) = 'tnanet'); END $$`;
const POINT = 'SELECT v FROM t WHERE k = 1';
const SCAN = 'SELECT v FROM t';
const WRITE_HIDDEN = 'UPDATE t SET v = v + 1 WHERE k = 1';
const WRITE_VISIBLE = 'UPDATE t SET v = v + 1 WHERE k = 2';

interface Case {
  readonly setup: readonly string[];
  /** The tenant's statement. The owner runs it first and then writes, so that the statement learns to reserve. */
  readonly held: string;
  readonly write?: string;
  readonly isLearned?: boolean;
}

async function writerWaits({
  setup,
  held,
  write = WRITE_HIDDEN,
  isLearned = true,
}: Case): Promise<boolean> {
  const at = await Setting.start(1, {}, 1);
  const owner = await at.world.settle(at.connect(1, 'quorate', 'u', 1));
  const tenant = await at.world.settle(at.connect(1, 'quorate', 'u', 2));
  const teaching = isLearned ? ['BEGIN', held, 'UPDATE t SET v = 1', 'COMMIT'] : [];
  const output = await at.all(owner, [SCHEMA, ...setup.toSpliced(1, 0, ROWS), ...teaching]);
  output.push(...(await at.all(tenant, ['SET ROLE tenant', 'BEGIN', held])));
  expect(output.filter((each) => /^\d/.test(each))).toEqual([]);
  let result: string | undefined;
  void owner.run(write).then((each) => (result = each));
  await at.world.run(200);
  expect(result ?? 'waits').not.toMatch(/^\d/);
  return result === undefined;
}

describe('a writer of a hidden row', () => {
  it.each<[string, Case]>([
    ['a simple policy', { setup: [PLAIN, BY_USER], held: POINT }],
    ['a policy with a subquery', { setup: [PLAIN, BY_MEMBER], held: POINT }],
    ['a scan under that policy', { setup: [PLAIN, BY_MEMBER], held: SCAN }],
    ['a policy with a function', { setup: [PLAIN, policy('is_mine(owner)')], held: SCAN }],
    ['partitions', { setup: [PARTITIONED, BY_EXISTS], held: `${SCAN} WHERE v >= 0` }],
    [
      'a lookup join',
      { setup: [PLAIN, BY_USER], held: 'SELECT v FROM (VALUES (1), (2)) a (k) JOIN t USING (k)' },
    ],
    ['a view', { setup: [PLAIN, VIEW], held: 'SELECT v FROM w' }],
    ['a SECURITY DEFINER function', { setup: [PLAIN, DEFINER], held: 'SELECT mine(1)' }],
    [
      'a filter that is too large to send',
      { setup: [PLAIN, BY_USER], held: `${SCAN} WHERE owner <> '${'x'.repeat(5000)}'` },
    ],
    [
      'a key without a row',
      {
        setup: [PLAIN, BY_USER],
        held: 'SELECT v FROM t WHERE k IN (2, 3)',
        write: "INSERT INTO t VALUES (3, 'other', 0)",
      },
    ],
    [
      'a write of many rows',
      {
        setup: [PLAIN, BY_USER],
        held: SCAN,
        write: "INSERT INTO t SELECT g, 'other', 0 FROM generate_series(10, 400) g",
      },
    ],
    [
      'a first execution',
      {
        setup: [PLAIN, BY_USER],
        held: POINT,
        write: `BEGIN; ${POINT}; ${WRITE_HIDDEN}`,
        isLearned: false,
      },
    ],
    ['an update through a view', { setup: [PLAIN, VIEW], held: 'UPDATE w SET v = 5 WHERE k = 1' }],
    [
      'a lock through a simple view',
      {
        setup: [PLAIN, VIEW.replace('is_mine(owner)', 'owner = current_user')],
        held: 'SELECT v FROM w WHERE k = 1 FOR UPDATE',
      },
    ],
    ['an update under a policy', { setup: [PLAIN, BY_USER], held: WRITE_HIDDEN }],
    [
      'ON CONFLICT DO NOTHING',
      {
        setup: [PLAIN, BY_USER],
        held: "INSERT INTO t VALUES (1, 'tenant') ON CONFLICT DO NOTHING",
      },
    ],
  ])('does not wait with %s', async (_, each) => {
    expect(await writerWaits(each)).toBe(false);
  });
});

describe('a writer of a visible row', () => {
  it.each<[string, Case]>([
    ['a point read under a policy', { setup: [PLAIN, BY_USER], held: POINT.replace('1', '2') }],
    ['a scan under a policy', { setup: [PLAIN, BY_USER], held: SCAN }],
    ['a policy on partitions', { setup: [PARTITIONED, BY_USER], held: SCAN }],
    ['a column privilege', { setup: [PLAIN, 'GRANT SELECT (v) ON t TO tenant'], held: SCAN }],
  ])('waits for the reservation of %s', async (_, each) => {
    expect(await writerWaits({ ...each, write: WRITE_VISIBLE })).toBe(true);
  });
});
