/**
 * Encodes collation weights as binary strings that sort like the weights. They are part of index keys, so the encoding
 * must never change. No byte is below 3, because 1 ends a sort key and 2 ends a level.
 */
import { must } from '../../../base/assert.ts';
import { lazy } from '../../../base/lazy.ts';
import { REORDERED_MAX } from './locale-rules.ts';
import { FIRST_IMPLICIT, primaryGroups, rootTable } from './weight-tables.ts';

export const LEVEL_END = '\x02';
const LOWEST = 3;
const BASE = 250;
const IMPLICIT_LEAD = '\xfe';
/** Starts the suffix of an inserted weight. It is greater than the first byte of any weight that can follow. */
const INSERTED = '\xff';
const byte = String.fromCharCode;

export function fixedBytes(value: number, count: number): string {
  const last = byte(LOWEST + (value % BASE));
  return count === 1 ? last : fixedBytes(Math.floor(value / BASE), count - 1) + last;
}

/** ASCII letters and digits get one byte, and other listed characters two. `movedLead` precedes all scripts. */
const primaryCodes = lazy(() => {
  const short = new Set(
    Array.from('0123456789abcdefghijklmnopqrstuvwxyz', (char) => rootTable().get(char)?.[0]?.[0]),
  );
  const lastDigit = must(primaryGroups().get('digit')).last;
  const codes = new Uint16Array(must(primaryGroups().get('hani')).first + 1);
  let [lead, trail, movedLead] = [LOWEST, 0, 0];
  for (let primary = 0; primary < codes.length; primary++) {
    if (trail === BASE || short.has(primary)) [lead, trail] = [lead + 1, 0];
    codes[primary] = short.has(primary) ? lead++ : (lead << 8) | (LOWEST + trail++);
    if (primary === lastDigit) [movedLead, lead, trail] = [lead + 1, lead + 1 + REORDERED_MAX, 0];
  }
  return { codes, movedLead };
});

/** `place` is the position of the weight's script among the reordered ones, or -1. */
export function primaryBytes(primary: number, offset: number, place: number): string {
  if (offset < 0) return primaryBytes(primary - 1, BASE * BASE + offset, place);
  const { codes, movedLead } = primaryCodes();
  const code = codes[primary];
  let bytes = place < 0 ? '' : byte(movedLead + place);
  if (code === undefined) bytes += IMPLICIT_LEAD + fixedBytes(primary - FIRST_IMPLICIT, 3);
  else bytes += code < 256 ? byte(code) : byte(code >> 8, code & 255);
  return offset === 0 ? bytes : bytes + INSERTED + fixedBytes(offset, 2);
}

const RUN_MAX = 64;
const FULL_RUN = LOWEST + RUN_MAX;
const FIRST_HIGH = FULL_RUN + RUN_MAX;

/**
 * Encodes a level after the first. A run of the `common` weight takes one byte. A longer run sorts later if a lower
 * weight or the end follows, and earlier if a higher weight follows. Weights above `common` must be below 31,000.
 */
export function levelBytes(weights: readonly number[], common: number): string {
  let bytes = LEVEL_END;
  let run = 0;
  for (const weight of weights) {
    if (weight === common) {
      if (++run < RUN_MAX) continue;
      bytes += byte(FULL_RUN);
    } else if (weight < common) {
      bytes += (run > 0 ? byte(LOWEST + run, LOWEST) : byte(LOWEST)) + fixedBytes(weight, 3);
    } else {
      if (run > 0) bytes += byte(FIRST_HIGH - run);
      bytes += byte(FIRST_HIGH + Math.floor(weight / BASE), LOWEST + (weight % BASE));
    }
    run = 0;
  }
  return run > 0 ? bytes + byte(LOWEST + run) : bytes;
}
