/** Checks that failed password attempts delay later logins from the same address only. */
import { expect, it } from 'vitest';
import { parseIp } from '../../../../base/ip-address.ts';
import { LoginThrottle } from '../../../../src/app/pgwire/login/login-throttle.ts';

it('the login delay for an address grows with each failure, and resets after a quiet minute', () => {
  let nowMs = 0;
  const clock = { wallMs: () => 0, bootMs: () => 0, monotonicMs: () => nowMs };
  const tries = new LoginThrottle(clock);
  const [one, other] = [parseIp('10.0.0.1'), parseIp('10.0.0.2')];
  const waits = Array.from({ length: 9 }, (_, i) => {
    expect(tries.add(one)).toBe(i + 1);
    return tries.waitMs(one);
  });
  expect(waits).toEqual([20, 40, 80, 160, 320, 640, 1000, 1000, 1000]);
  expect(tries.waitMs(other)).toBe(0);
  nowMs = 60_000;
  expect(tries.waitMs(one)).toBe(0);
  expect(tries.add(one)).toBe(1);
});

it('addresses in the same IPv6 network share one failure count', () => {
  const tries = new LoginThrottle({ wallMs: () => 0, bootMs: () => 0, monotonicMs: () => 0 });
  tries.add(parseIp('2001:db8::1'));
  expect(tries.waitMs(parseIp('2001:db8::2'))).toBe(20);
  expect(tries.waitMs(parseIp('2001:db8:0:1::2'))).toBe(0);
});
