/** The syntax trees of CREATE and ALTER EVENT TRIGGER. */
import type { TriggerFiring } from './ast-routine.ts';
import type { ObjectMove } from './ast-schema.ts';
import type { QualifiedName } from './ast.ts';

/** `variable IN (values)`. The only valid variable is `tag`. */
export interface EventFilter {
  readonly variable: string;
  readonly values: readonly string[];
}

export interface CreateEventTrigger {
  readonly kind: 'create event trigger';
  readonly name: string;
  readonly event: string;
  readonly filters: readonly EventFilter[];
  readonly routine: QualifiedName;
  readonly position: number;
}

export interface AlterEventTrigger {
  readonly kind: 'alter event trigger';
  readonly name: string;
  readonly change: ObjectMove | TriggerFiring;
  readonly position: number;
}
