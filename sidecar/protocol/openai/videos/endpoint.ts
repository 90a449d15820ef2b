// The `Endpoint` for POST /videos. The request determines the price, so a video is charged when the provider accepts
// it.

import { exactly } from '../../../../core/prices/quote.ts';
import { mediaEndpoint, NO_REPORT } from '../../media/media-endpoint.ts';
import { countOf, wordOf } from '../../media/media-fields.ts';

export const videos = mediaEndpoint({
  names: ['model', 'seconds', 'size'],
  read: (fields) => {
    const count = countOf(fields.get('seconds'), 4);
    const sold = exactly({ unit: 'videoSecond', count, variant: wordOf(fields.get('size'), '720x1280') });
    return count > 0 ? { model: wordOf(fields.get('model'), 'sora-2'), quote: { sold } } : undefined;
  },
  createUsageReader: () => NO_REPORT,
});
