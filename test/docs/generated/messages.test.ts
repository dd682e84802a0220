/** Generates docs/internals/peer-messages.md. */
import { expect, it } from 'vitest';
import { expectPage, prose, table } from './page.ts';
import { HOT_SPANS_QUESTION } from '../../../cluster/gateway/reservations/hot-spans.ts';
import { MESSAGES } from '../../../cluster/protocol/peer-messages.ts';
import { QUESTIONS } from '../../../sql/session/questions.ts';
import { BACKUP_QUESTIONS } from '../../../src/app/backup/questions.ts';
import { CONSOLE_MESSAGES } from '../../../src/app/console/console-messages.ts';
import { ETCD_QUESTIONS } from '../../../src/app/etcd/server/members.ts';
import { CANCEL_QUESTION } from '../../../src/app/pgwire/cancel-forwarder.ts';
import { SESSION_QUESTIONS } from '../../../sql/activity/peer-sessions.ts';
import { REPLICATION_QUESTIONS } from '../../../sql/replication/questions.ts';
import { SEQUENCE_QUESTIONS } from '../../../sql/sequences/sequence-questions.ts';

const CALLS_AND_CASTS = [...Object.values(MESSAGES), ...Object.values(CONSOLE_MESSAGES)];
const ALL_QUESTIONS = [
  ...Object.values(SESSION_QUESTIONS),
  ...Object.values(QUESTIONS),
  ...Object.values(REPLICATION_QUESTIONS),
  ...Object.values(SEQUENCE_QUESTIONS),
  ...Object.values(BACKUP_QUESTIONS),
  ...Object.values(ETCD_QUESTIONS),
  CANCEL_QUESTION,
  HOT_SPANS_QUESTION,
];

function duration(ms: number): string {
  if (ms < 1000) return `${ms} ms`;
  return ms < 60_000 ? `${ms / 1000} s` : `${ms / 60_000} min`;
}

function purposeOf({ purpose, since }: { purpose: string; since?: number | undefined }): string {
  return since === undefined ? purpose : `${purpose} Since version ${since}.`;
}

it('no two messages have the same name', () => {
  const kinds = ALL_QUESTIONS.map(({ kind }) => kind);
  for (const names of [CALLS_AND_CASTS.map(({ name }) => name), kinds]) {
    expect([...new Set(names)]).toEqual(names);
  }
});

it('docs/internals/peer-messages.md is up to date', async () => {
  await expectPage('../internals/peer-messages.md', {
    title: 'Messages between nodes',
    source: 'the declarations in `peer-messages.ts`, `console-messages.ts` and `questions.ts`',
    blocks: [
      prose(`Nodes exchange these messages besides those of Raft (\`cluster/raft/messages.ts\`). A message with a
        timeout is a call, which has a reply. The others are one-way, and may be lost. A message is not sent to nodes
        older than the [version](../operate/upgrade.md#versions) that its purpose names.`),
      table(
        ['message', 'direction', 'timeout', 'purpose'],
        CALLS_AND_CASTS.map((message) => [
          `\`${message.name}\``,
          message.route,
          'timeoutMs' in message ? duration(message.timeoutMs) : '',
          purposeOf(message),
        ]),
      ),
      '## Questions of the SQL layer',
      prose(`These calls travel inside \`${MESSAGES.sqlQuestion.name}\`.`),
      table(
        ['question', 'timeout', 'purpose'],
        ALL_QUESTIONS.map(({ kind, since, timeoutMs, purpose }) => [
          `\`${kind}\``,
          duration(timeoutMs ?? MESSAGES.sqlQuestion.timeoutMs),
          purposeOf({ purpose, since }),
        ]),
      ),
    ],
  });
});
