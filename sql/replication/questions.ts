/** The questions with which nodes report their slots and subscriptions to each other. */
import { question } from '../../base/kv/peer-question.ts';
import type { ActiveSlotReport } from './slots/active-slots.ts';
import type { RunnerReport } from './subscriptions/subscription-runner.ts';

export const REPLICATION_QUESTIONS = {
  subscriptions: question<object, readonly RunnerReport[]>({
    kind: 'subscriptions',
    timeoutMs: 1500,
    purpose: 'Report the progress of the subscriptions that the node runs.',
  }),
  slots: question<object, readonly ActiveSlotReport[]>({
    kind: 'slots',
    timeoutMs: 3000,
    purpose: "Report the replication slots that the node's sessions hold.",
  }),
};
