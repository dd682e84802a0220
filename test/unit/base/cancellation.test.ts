import { describe, expect, it } from 'vitest';
import { Cancellation, cancellationOf } from '../../../base/cancellation.ts';

describe('cancellation', () => {
  it('notifies registered listeners once', () => {
    const cancellation = new Cancellation();
    const reported: string[] = [];
    const gone = (): void => void reported.push('gone');
    cancellation.onCancel(() => reported.push('a'));
    cancellation.onCancel(gone);
    cancellation.offCancel(gone);
    expect(cancellation.isCancelled).toBe(false);
    cancellation.cancel();
    cancellation.cancel();
    expect(cancellation.isCancelled).toBe(true);
    expect(reported).toEqual(['a']);
  });

  it('of an AbortSignal is cached, and is canceled when the signal aborts', () => {
    const controller = new AbortController();
    const cancellation = cancellationOf(controller.signal);
    expect(cancellationOf(controller.signal)).toBe(cancellation);
    controller.abort();
    expect(cancellation.isCancelled).toBe(true);
    expect(cancellationOf(AbortSignal.abort()).isCancelled).toBe(true);
  });
});
