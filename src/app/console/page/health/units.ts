/** Formats the values of the Health tab by their unit. */
import type { Unit } from '../../health/health-api.ts';
import { formatBytes, formatMs, formatNumber } from '../parts/format.ts';

export const UNIT_FORMATS: Readonly<Record<Unit, (value: number) => string>> = {
  perSecond: (value) => `${formatNumber(value)}/s`,
  perMinute: (value) => `${formatNumber(value)}/min`,
  ms: formatMs,
  bytes: formatBytes,
  bytesPerSecond: (value) => `${formatBytes(value)}/s`,
  cores: (value) => `${formatNumber(Math.round(value * 1000) / 10)} %`,
  count: formatNumber,
};
