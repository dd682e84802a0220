/** The descriptor of an event trigger, which calls a function before or after the DDL statements of its database. */
import type { TriggerFiring } from '../parser/ast/ast-routine.ts';
import type { Owned } from './roles/role-privileges.ts';

export const DDL_EVENTS = [
  'ddl_command_start',
  'table_rewrite',
  'sql_drop',
  'ddl_command_end',
] as const;
export type DdlEvent = (typeof DDL_EVENTS)[number];

export interface EventTriggerDescriptor extends Owned {
  readonly kind: 'event trigger';
  readonly id: number;
  /** Always `NO_SCHEMA`. */
  readonly schema: string;
  readonly name: string;
  readonly version: number;
  readonly event: DdlEvent;
  /** The command tags of WHEN TAG, in upper case. Undefined if the trigger fires for all commands. */
  readonly tags: readonly string[] | undefined;
  readonly routineId: number;
  readonly firing: TriggerFiring;
  readonly comment?: string | undefined;
}
