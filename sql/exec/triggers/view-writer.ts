/**
 * The row writer for a view with INSTEAD OF triggers. The triggers run in the place of BEFORE triggers, and the writer
 * itself writes nothing.
 */
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { notSupported } from '../../errors/sql-error.ts';
import type { Row } from '../../types/datum.ts';
import type { TableCodec } from '../tables/table-codec.ts';
import { codecOf } from '../tables/table-codec.ts';
import type { RowApprover, RowWriter } from '../tables/table-writer.ts';
import { ApprovingTriggers } from './row-triggers.ts';
import type { ChangeScope } from './statement-triggers.ts';

function noStoredRows(): never {
  throw notSupported('ON CONFLICT is not supported on a view with an INSTEAD OF trigger');
}

function done(): Steps<void> {
  return wait(undefined);
}

export class ViewWriter implements RowWriter {
  /** A table descriptor that stands in for the view (see `tableOfView`). */
  readonly table: TableDescriptor;
  readonly approver: RowApprover;
  readonly failedRow = 0;

  constructor(table: TableDescriptor, scope: ChangeScope) {
    this.table = table;
    this.approver = new ApprovingTriggers(scope, table, 'instead of');
  }

  completed(row: Row): Row {
    return row;
  }

  codecAt(): TableCodec {
    return codecOf(this.table);
  }

  readonly insert = done;
  readonly update = done;
  readonly remove = (): undefined => undefined;
  readonly placeOf = (): undefined => undefined;
  readonly keyOf = noStoredRows;
  readonly writtenKey = noStoredRows;
  readonly rowOf = noStoredRows;
  readonly checkRow = noStoredRows;
  readonly conflictOf = noStoredRows;
  readonly insertChecked = noStoredRows;
}
