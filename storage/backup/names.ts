/**
 * The names of the objects at a location. Numbers have a fixed width, so names sort in the order of time.
 *
 *   manifests/CHAIN/full-TS                a full backup at TS; an empty object marks an abandoned one
 *   manifests/CHAIN/segment-NUMBER-FROM    a segment that begins after FROM
 *   manifests/CHAIN/MANIFEST.written       an empty receipt, which reveals the loss of a manifest that has no successor
 *   manifests/CHAIN/expired-TS             an empty marker: everything that only serves times before TS has expired
 *   manifests/format-N                     reserved for a later format whose names this release would overlook
 *   data/CHAIN/MANIFEST.ATTEMPT.N          a data file or a file list
 *   jobs/ID                                the marker of a running job, which shows that a node sees the location
 *
 * CHAIN is `START-SOURCE-RANDOM`, where SOURCE identifies the cluster. Any other object, such as one of a nested
 * location, is ignored and never removed.
 */
import type { Timestamp } from '../../base/timestamp.ts';

export const MANIFESTS = 'manifests/';
export const DATA = 'data/';

const CHAIN = String.raw`\d{16}-[0-9a-f]{16}-[0-9a-f]{16}`;
const MANIFEST = String.raw`full-\d{16}|segment-\d{10}-\d{16}`;
const IN_MANIFESTS = new RegExp(
  `^${MANIFESTS}(${CHAIN})/(${MANIFEST}|expired-\\d{16})(\\.written)?$`,
);
const IN_DATA = new RegExp(`^${DATA}(${CHAIN})/(${MANIFEST})\\.([0-9a-f]{16})\\.\\d+$`);

export interface ParsedName {
  readonly chain: string;
  readonly kind: 'full' | 'segment' | 'expired';
  /** The time of a full backup or of an expiry, or the start of a segment. */
  readonly ts: Timestamp;
  /** The position of a segment in its chain, from 1. */
  readonly number: number;
}

function digits(value: number, width = 16): string {
  return String(value).padStart(width, '0');
}

export function chainName(start: Timestamp, source: string, random: string): string {
  return `${digits(start)}-${source}-${random}`;
}

export function startOfChain(chain: string): Timestamp {
  return Number(chain.slice(0, 16)) as Timestamp;
}

export function sourceOfChain(chain: string): string {
  return chain.slice(17, 33);
}

export function fullName(chain: string, ts: Timestamp): string {
  return `${MANIFESTS}${chain}/full-${digits(ts)}`;
}

/** Without `from`, the result is a pattern for messages. */
export function segmentName(chain: string, number: number, from: Timestamp | undefined): string {
  const start = from === undefined ? '*' : digits(from);
  return `${MANIFESTS}${chain}/segment-${digits(number, 10)}-${start}`;
}

export function receiptName(manifest: string): string {
  return `${manifest}.written`;
}

export function expiryName(chain: string, ts: Timestamp): string {
  return `${MANIFESTS}${chain}/expired-${digits(ts)}`;
}

export function dataPrefix(manifest: string, attempt: string): string {
  return `${DATA}${manifest.slice(MANIFESTS.length)}.${attempt}.`;
}

export function dataName(manifest: string, attempt: string, number: number): string {
  return `${dataPrefix(manifest, attempt)}${number}`;
}

export function jobMarkerName(id: string): string {
  return `jobs/${id}`;
}

function parsed(chain: string, last: string): ParsedName {
  const [kind, ...numbers] = last.split('-');
  const ts = Number(numbers.at(-1)) as Timestamp;
  return { chain, kind: kind as ParsedName['kind'], ts, number: Number(numbers.at(-2) ?? 0) };
}

export function parseManifestName(
  name: string,
): (ParsedName & { readonly isReceipt: boolean }) | undefined {
  const [, chain, last = '', receipt] = IN_MANIFESTS.exec(name) ?? [];
  return chain === undefined
    ? undefined
    : { ...parsed(chain, last), isReceipt: receipt !== undefined };
}

export function parseDataName(
  name: string,
): (ParsedName & { readonly manifest: string; readonly attempt: string }) | undefined {
  const [, chain, last = '', attempt = ''] = IN_DATA.exec(name) ?? [];
  return chain === undefined
    ? undefined
    : { ...parsed(chain, last), manifest: `${MANIFESTS}${chain}/${last}`, attempt };
}

/** Returns the manifest to which a data file belongs. Any other name is returned unchanged. */
export function manifestOf(name: string): string {
  return parseDataName(name)?.manifest ?? name;
}

export function parseFormatName(name: string): number | undefined {
  const match = /^manifests\/format-(\d+)$/.exec(name);
  return match === null ? undefined : Number(match[1]);
}
