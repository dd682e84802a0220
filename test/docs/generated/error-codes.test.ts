/** Generates docs/reference/error-codes.md from the SQLSTATEs that the source uses. */
import { expect, it } from 'vitest';
import type { SqlState } from '../../../sql/errors/sqlstate.ts';
import CONDITIONS from '../../../sql/errors/data/condition-names.json' with { type: 'json' };
import { SQLSTATE } from '../../../sql/errors/sqlstate.ts';
import { must } from '../../../base/assert.ts';
import * as exitCodes from '../../../src/app/host/process/exit-codes.ts';
import { codeBlock, expectPage, prose, table } from './page.ts';
import { SOURCE_FILES, readSource } from './source-constants.ts';

type Advice = readonly [meaning: string, remedy: string];

/** The codes whose causes or remedies are specific to Quorate. */
const ADVICE: Partial<Record<SqlState | '08001', Advice>> = {
  '08001': [
    'Only in `quorate/testing`: the chosen node is down.',
    'Restart the node, or use another one.',
  ],
  '0A000': ['Quorate does not support the feature.', 'See [unsupported SQL](unsupported-sql.md).'],
  '25Q01': [
    'A transaction with the [id](coord.md#transaction-outcomes) of this one has already committed.',
    'Do not repeat its work.',
  ],
  '25Q02': [
    '`coord.transaction_outcome` has reported the [id](coord.md#transaction-outcomes) of this transaction as aborted.',
    'Run the transaction again with a new id.',
  ],
  '40001': [
    'The transaction conflicted with another transaction or a schema change, or was aborted by [a leader change or a timeout](transactions.md#aborts-without-a-conflict). It changed nothing.',
    '[Retry](../guide/transactions-and-retries.md#the-retry-loop) from `BEGIN`.',
  ],
  '40003': [
    'The node could not learn the outcome of the commit. The transaction may have committed, and may still commit.',
    '[Find out the outcome](../guide/transactions-and-retries.md#unknown-commit-outcomes) before you retry.',
  ],
  '40P01': [
    'The transaction was aborted to break a deadlock. It changed nothing.',
    'Retry from `BEGIN`. Lock rows in a consistent order.',
  ],
  '53000': [
    'A large commit waited too long behind other large writes. Nothing was committed.',
    'Retry later, or [use fewer writers](../operate/overload.md#bulk-writes).',
  ],
  '53100': [
    'A write would use the disk reserves of a majority of its replicas, a range has no majority without a full node, or the gateway has no space for scratch files.',
    '[Free disk space](../operate/memory-and-disk.md#a-full-disk), or enlarge the disk.',
  ],
  '53200': [
    "The statement or session exceeded the node's SQL memory budget, or the heap is nearly full.",
    'Retry when other statements have ended, use smaller values, or [raise `--memory`](../operate/memory-and-disk.md).',
  ],
  '53300': [
    'The node, role or database has reached its connection limit. Each node counts its own connections.',
    'Use a connection pool, or connect to another node.',
  ],
  '53400': [
    'The session has too many prepared statements, portals or custom settings.',
    'Close those that it no longer needs, or reconnect.',
  ],
  '54000': [
    'A [limit](limits.md) was exceeded, such as `txn_max_bytes`.',
    'Follow the hint. Split a large write into several transactions.',
  ],
  '54001': [
    'A statement, value or chain of calls is [nested too deeply](limits.md#statements).',
    'Simplify it.',
  ],
  '55P03': [
    '`NOWAIT` found a locked row, or a lock wait timed out. [Schema changes](limits.md#transactions) and [waits for an idle writer](transactions.md#idle-blocks-that-write) time out even without `lock_timeout`.',
    'Roll back, and retry later.',
  ],
  '55Q01': [
    'The [fencing token](coord.md#fencing) is stale, or a write to a `fenced_by` table has none.',
    'Do not retry with the same token. Acquire the lock again.',
  ],
  '55Q02': [
    'The [lease](coord.md#leases) has expired, has been revoked, or was never committed.',
    'Stop the work that the lease protected, and get a new lease.',
  ],
  '57P01': [
    'The node is stopping, or an administrator terminated the session. A node also ends a session that may have lost advisory locks or notifications in a network partition.',
    'Connect to another node. Take the locks and run `LISTEN` again.',
  ],
  '57P03': [
    'The node is starting, or cannot read the roles to check the login.',
    'Connect to another node, or retry later.',
  ],
  '58000': [
    'A range has no reachable leader or majority, or the worker process of a function call exited. The statement changed nothing.',
    'Retry, preferably on another node. If it persists, see [Troubleshoot](../operate/troubleshoot.md#statements-fail-during-an-outage).',
  ],
  '58030': ['The gateway could not write or read a scratch file.', 'Check the disk of that node.'],
  '72000': [
    'The snapshot needs row versions that garbage collection has deleted.',
    'Retry, shorten the transaction, or [read a later time](../guide/reading-the-past.md#limits).',
  ],
  XX000: [
    'Quorate hit an unexpected condition, which is probably a bug.',
    "Report it, with the statement and the node's log.",
  ],
};

const EXITS: Readonly<Record<keyof typeof exitCodes, Advice>> = {
  STOPPED: ['The node was asked to stop, or was removed from the cluster.', 'Nothing.'],
  COULD_NOT_START: ['The node could not start.', 'Fix the cause that it printed.'],
  FATAL_ERROR: [
    'The node cannot keep its guarantees, for example after a failed disk write.',
    '[Find the cause](../operate/troubleshoot.md#a-node-exits-or-does-not-start) before you restart it.',
  ],
  RESTART_TO_REPAIR: [
    'The node found [damaged data](../operate/recover.md#damaged-data).',
    'Restart it, and it repairs itself.',
  ],
  RESTART_AFTER_SHORTAGE: [
    'The host ran [short of file descriptors or memory](../operate/troubleshoot.md#too-many-open-files).',
    'Restart it.',
  ],
};

const CODE_OF_CONSTANT = new Map<string, string>(Object.entries(SQLSTATE));

/** PostgreSQL's condition names. PL/pgSQL's list lacks warnings and notices, so the constants supply those. */
const CONDITION_NAMES = new Map([
  ...[...CODE_OF_CONSTANT].map(([name, code]) => [code, name.toLowerCase()] as const),
  ...Object.entries(CONDITIONS.data).flatMap(([name, codes]) =>
    codes.split(' ').map((code) => [code, name] as const),
  ),
]);

/** Returns the codes that the product uses as a constant or a string literal, in order. */
function usedCodes(): string[] {
  const codes = SOURCE_FILES.filter(
    (file) => file !== 'sql/errors/sqlstate.ts' && !file.startsWith('src/app/sim/'),
  )
    .flatMap((file) => [...readSource(file).matchAll(/SQLSTATE\.(\w+)|'([0-9A-Z]{5})'/g)])
    .map(([, constant = '', literal = '']) => CODE_OF_CONSTANT.get(constant) ?? literal);
  return [...new Set(codes)].filter((code) => CONDITION_NAMES.has(code)).sort();
}

function conditionOf(code: string): string {
  return must(CONDITION_NAMES.get(code), `SQLSTATE ${code} has no condition name`);
}

function classSections(codes: readonly string[]): string[] {
  return [...new Set(codes.map((code) => code.slice(0, 2)))].flatMap((prefix) => [
    `### Class ${prefix}: ${conditionOf(`${prefix}000`).replaceAll('_', ' ')}`,
    table(
      ['SQLSTATE', 'condition name'],
      codes
        .filter((code) => code.startsWith(prefix))
        .map((code) => [`\`${code}\``, `\`${conditionOf(code)}\``]),
    ),
  ]);
}

it('docs/reference/error-codes.md is up to date', async () => {
  const codes = usedCodes();
  expect(codes).toEqual(expect.arrayContaining(Object.keys(ADVICE)));
  const advice = Object.entries(ADVICE)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([code, texts]) => [`\`${code}\``, ...texts]);
  const exits = (Object.keys(EXITS) as (keyof typeof EXITS)[]).map((name) => [
    String(exitCodes[name]),
    ...EXITS[name],
  ]);
  await expectPage('error-codes.md', {
    title: 'Error codes',
    source: 'the codes that the source uses, by `test/docs/generated/error-codes.test.ts`',
    blocks: [
      prose(`Every error has a five-character SQLSTATE, the same as in PostgreSQL 15. Test for the code in your
        application, because the text of a message can change. PL/pgSQL also accepts the condition name of an error.`),
      codeBlock(
        'sql',
        'SELECT 1 / 0; -- ERROR 22012',
        "DO $$ BEGIN PERFORM 1 / 0; EXCEPTION WHEN division_by_zero THEN RAISE NOTICE 'caught'; END $$;",
      ),
      '## Errors with causes specific to Quorate',
      table(['SQLSTATE', 'meaning', 'what to do'], advice),
      '## Exit codes of a node',
      table(['code', 'meaning', 'what to do'], exits),
      '## All SQLSTATEs',
      prose(`The first two characters of a code are its class. Classes 00 and 01 are for notices and warnings. A routine
        can also raise any other code with \`RAISE\`.`),
      ...classSections(codes),
    ],
  });
});
