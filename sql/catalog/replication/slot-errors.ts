/** The checks and errors of replication slots. SQLSTATEs and messages are PostgreSQL's, where it has the same case. */
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { PluginName, SlotLoss } from './slot-rows.ts';
import { PLUGIN_NAMES } from './slot-rows.ts';

const NAME_LENGTH_MAX = 63;

export function checkSlotName(name: string): void {
  const subject = `replication slot name "${name}"`;
  if (name === '') throw new SqlError(SQLSTATE.INVALID_NAME, `${subject} is too short`);
  if (name.length > NAME_LENGTH_MAX)
    throw new SqlError(SQLSTATE.NAME_TOO_LONG, `${subject} is too long`);
  if (/^[a-z0-9_]+$/.test(name)) return;
  throw new SqlError(SQLSTATE.INVALID_NAME, `${subject} contains invalid character`, {
    hint: 'Replication slot names may only contain lower case letters, numbers, and the underscore character.',
  });
}

export function requirePlugin(name: string): PluginName {
  const plugin = PLUGIN_NAMES.find((each) => each === name);
  if (plugin !== undefined) return plugin;
  throw new SqlError(SQLSTATE.UNDEFINED_FILE, `output plugin "${name}" is not available`, {
    hint: `The available plugins are ${PLUGIN_NAMES.join(', ')}.`,
  });
}

export function undefinedSlot(name: string): SqlError {
  return new SqlError(SQLSTATE.UNDEFINED_OBJECT, `replication slot "${name}" does not exist`);
}

export function slotInUse(name: string, processId: number | undefined): SqlError {
  const user = processId === undefined ? 'another session' : `PID ${processId}`;
  return new SqlError(SQLSTATE.OBJECT_IN_USE, `replication slot "${name}" is active for ${user}`, {
    hint: "A slot has one consumer at a time. If that consumer's node has failed, try again in about ten seconds.",
  });
}

const LOSSES: Readonly<Record<SlotLoss, string>> = {
  expired: 'it did not advance for --feed-retention',
  disk_full: 'it kept old row versions on a nearly full disk',
  removed: 'it did not advance for --feed-retention, or a disk was nearly full',
  recovered: '"quorate recover" has run, which can lose commits',
  restored: 'RESTORE has added a table whose rows the slot cannot send',
};

export function slotLost(name: string, loss: SlotLoss): SqlError {
  const message = `cannot read from logical replication slot "${name}"`;
  return new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, message, {
    detail: `This slot has been invalidated because ${LOSSES[loss]}.`,
    hint: "Drop the slot, create it again, and let the consumer copy the tables from the new slot's snapshot.",
  });
}

export function physicalReplicationRefused(subject = 'physical replication'): SqlError {
  return notSupported(
    `${subject} is not supported`,
    'Use logical replication (replication=database) to stream changes, and BACKUP for backups.',
  );
}

export function twoPhaseRefused(): SqlError {
  return notSupported(
    'two-phase decoding is not supported',
    'Quorate has no prepared transactions. Create the slot without this option.',
  );
}
