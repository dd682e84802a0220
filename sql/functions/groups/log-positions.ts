/** Arithmetic of `pg_lsn`, in bytes. */
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { decimalOfBigint, exactSum, negateDecimal, rescale } from '../../types/numeric/decimal.ts';
import type { Decimal } from '../../types/numeric/decimal.ts';
import { LSN_BIAS, PG_LSN } from '../../types/modules/positions.ts';
import { NUMERIC } from '../../types/sql-type.ts';
import { entry } from '../function-entry.ts';
import type { FunctionGroup } from './function-group.ts';
import { infix } from '../operators/operator-entry.ts';

function moved(lsn: bigint, bytes: Decimal): bigint {
  if (bytes.kind !== 'finite')
    throw notSupported('cannot add NaN or infinity to pg_lsn, or subtract it');
  const sum = exactSum(decimalOfBigint(lsn + LSN_BIAS), bytes);
  const datum = rescale(sum, 0).unscaled - LSN_BIAS;
  if (datum === BigInt.asIntN(64, datum)) return datum;
  throw new SqlError('22023', 'pg_lsn out of range');
}

const between = (a: bigint, b: bigint): Decimal => decimalOfBigint(a - b);

export const LSN_GROUP: FunctionGroup = {
  operators: [
    infix('+', [PG_LSN, NUMERIC, PG_LSN], (lsn, bytes) => moved(lsn, bytes)),
    infix('+', [NUMERIC, PG_LSN, PG_LSN], (bytes, lsn) => moved(lsn, bytes)),
    infix('-', [PG_LSN, NUMERIC, PG_LSN], (lsn, bytes) => moved(lsn, negateDecimal(bytes))),
    infix('-', [PG_LSN, PG_LSN, NUMERIC], between),
  ],
  functions: [entry('pg_wal_lsn_diff', [PG_LSN, PG_LSN], NUMERIC, between)],
  extremes: [PG_LSN],
};
