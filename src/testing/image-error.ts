/** The error with which `createCluster` refuses an image. Saving the image again fixes each of its reasons. */
export class ImageError extends Error {
  override readonly name = 'ImageError';
  /** An `outdated` image comes from another build of Quorate, or has another key. */
  readonly reason: 'missing' | 'damaged' | 'outdated';

  constructor(reason: ImageError['reason'], message: string) {
    super(message);
    this.reason = reason;
  }
}
