// The version of Flyball, which package, chart and image share: test/release/version.test.ts lists where it is written.

import { readFileSync } from 'node:fs';
import { parse } from 'yaml';

type ChartImage = { readonly repository: string; readonly tag: string };

const read = (path: string): string => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');

const values: { readonly image: ChartImage; readonly etcd: { readonly image: ChartImage } } = parse(
  read('helm/flyball/values.yaml'),
);

export const VERSION: string = JSON.parse(read('package.json')).version;

/** The image that the chart in the checkout runs by default. */
export const IMAGE = `${values.image.repository}:${VERSION}`;

/** The version of the chart's etcd, which is also the tag of its image. */
export const ETCD_VERSION = values.etcd.image.tag;
