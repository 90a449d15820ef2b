// The `Endpoint`s for Imagen (predict) and Veo (predictLongRunning). The request determines the price, so a call is
// charged when the provider accepts it.

import type { Sold } from '../../../../core/call/usage.ts';
import { exactly } from '../../../../core/prices/quote.ts';
import { mediaEndpoint, NO_REPORT } from '../../media/media-endpoint.ts';
import { countOf, type MediaFields, wordOf } from '../../media/media-fields.ts';
import type { Endpoint } from '../../protocol.ts';

const NAMES = ['instances', 'sampleCount', 'sampleImageSize', 'durationSeconds', 'resolution'] as const;
type Fields = MediaFields<(typeof NAMES)[number]>;

/** The Imagen endpoint. The default is four images. */
export function imagen(model: string): Endpoint {
  return predict(model, (fields) => ({
    unit: 'image',
    count: countOf(fields.get('sampleCount'), 4),
    variant: wordOf(fields.get('sampleImageSize'), '1K'),
  }));
}

/** The Veo endpoint. The default duration is eight seconds. */
export function veo(model: string): Endpoint {
  return predict(model, (fields) => ({
    unit: 'videoSecond',
    count: countOf(fields.get('sampleCount'), 1) * countOf(fields.get('durationSeconds'), 8),
    variant: wordOf(fields.get('resolution'), '720p').toLowerCase(),
  }));
}

function predict(model: string, soldForEach: (fields: Fields) => Sold): Endpoint {
  return mediaEndpoint({
    names: NAMES,
    inner: 'parameters',
    read: (fields) => {
      const each = soldForEach(fields);
      const count = each.count * (fields.get('instances')?.items ?? 1);
      return count > 0 ? { model, quote: { sold: exactly({ ...each, count }) } } : undefined;
    },
    createUsageReader: () => NO_REPORT,
  });
}
