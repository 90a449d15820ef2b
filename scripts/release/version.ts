// The version of Flyball, which package, chart and image share: test/release/version.test.ts lists where it is written.

import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { parse } from 'yaml';

type ChartImage = { readonly repository: string; readonly tag: string };

const read = (path: string): string => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');

const values: { readonly image: ChartImage; readonly etcd: { readonly image: ChartImage } } = parse(
  read('helm/flyball/values.yaml'),
);

export const VERSION: string = JSON.parse(read('package.json')).version;

/** The image that the chart in the checkout runs by default. */
export const IMAGE = `${values.image.repository}:${VERSION}`;

/** The registry in that name. It never resolves (RFC 6761), so nobody can publish there. */
export const LOCAL_REGISTRY = dirname(values.image.repository);

/** The repository of etcd's official image, which the chart in the checkout runs by default. Its tags begin with "v". */
export const ETCD_REPOSITORY = values.etcd.image.repository;

/** The version of the chart's etcd, which is also the tag of a release's etcd image. */
export const ETCD_VERSION = values.etcd.image.tag;
