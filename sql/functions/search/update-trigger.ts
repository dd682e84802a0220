/**
 * Implements the trigger functions `tsvector_update_trigger` and `tsvector_update_trigger_column`, which fill a
 * tsvector column from text columns.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { TSVECTOR } from '../../types/modules/text-search.ts';
import { shippedOid } from '../../types/search/shipped.ts';
import type { RecordField, SqlType } from '../../types/sql-type.ts';
import { REGCONFIG } from '../../types/sql-type.ts';
import type { CatalogContext } from '../eval-context.ts';
import { vectorOfTexts } from './documents.ts';
import { configurationOf } from './lookup.ts';

const TEXTS: ReadonlySet<string> = new Set(['text', 'varchar', 'citext']);

/**
 * Builds the body of a row-level BEFORE INSERT or UPDATE trigger, which returns the new row with its tsvector column
 * set.
 *
 * `args` are the tsvector column, a configuration name (or, with `isByColumn`, a column that holds one), and the text
 * columns. A user-defined configuration is looked up through `objectNames`, so the call may have to wait.
 */
export function vectorUpdater(
  columns: readonly RecordField[],
  args: readonly string[],
  isByColumn: boolean,
): (row: Row, ctx: CatalogContext) => Datum[] {
  const [target = '', configuration = '', ...sources] = args;
  if (sources.length === 0) {
    const message =
      'tsvector_update_trigger: arguments must be tsvector_field, ts_config, text_field1, ...)';
    throw new SqlError(SQLSTATE.TRIGGER_PROTOCOL_VIOLATED, message);
  }
  const placeOf = (
    name: string,
    what: string,
    type: string,
    fits: (type: SqlType) => boolean,
  ): number => {
    const place = columns.findIndex((column) => column.name === name);
    const found = columns[place];
    if (found === undefined)
      throw new SqlError(SQLSTATE.UNDEFINED_COLUMN, `${what} "${name}" does not exist`);
    if (fits(found.type)) return place;
    throw new SqlError(SQLSTATE.DATATYPE_MISMATCH, `column "${name}" is not of ${type} type`);
  };
  const vector = placeOf(target, 'tsvector column', 'tsvector', ({ oid }) => oid === TSVECTOR.oid);
  const oidOf = isByColumn
    ? fromColumn(
        configuration,
        placeOf(
          configuration,
          'configuration column',
          'regconfig',
          ({ oid }) => oid === REGCONFIG.oid,
        ),
      )
    : fromName(configuration);
  const places = sources.map((each) =>
    placeOf(each, 'column', 'a character', ({ name }) => TEXTS.has(name)),
  );
  return (row, ctx) => {
    const texts = places.flatMap((place) => (row[place] as string | null) ?? []);
    return row.with(vector, vectorOfTexts(configurationOf(oidOf(row, ctx), ctx), texts));
  };
}

type OidOf = (row: Row, ctx: CatalogContext) => Datum;

function fromColumn(name: string, place: number): OidOf {
  return (row) => {
    const oid = row[place] ?? null;
    if (oid !== null) return oid;
    throw new SqlError(
      SQLSTATE.NULL_VALUE_NOT_ALLOWED,
      `configuration column "${name}" must not be null`,
    );
  };
}

function fromName(name: string): OidOf {
  if (!name.includes('.')) {
    const message = `text search configuration name "${name}" must be schema-qualified`;
    throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message);
  }
  const shipped = shippedOid(REGCONFIG.oid, name);
  return (_, ctx) => shipped ?? ctx.objectNames.oidOf(REGCONFIG.oid, name);
}
