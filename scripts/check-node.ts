// Fails if a Node that Flyball ships has a newer security release in its line, or if that cannot be determined.

import { fetchChangelog, findMissingSecurityReleases } from './release/node-security.ts';
import { readShippedNodes } from './release/platforms.ts';

function findProblems(): string[] {
  const lines = Map.groupBy(readShippedNodes(), ([, version]) => version.replace(/\..*/, ''));
  return [...lines].flatMap(([line, packages]) => {
    const changelog = fetchChangelog(line);
    return packages.flatMap(([name, version]) => {
      const missing = findMissingSecurityReleases(changelog, version);
      if (missing.length === 0) return [];
      return `${name}@${version} lacks the security releases ${missing.join(', ')}: upgrade it in bin/node.sha256, as CONTRIBUTING.md#release describes`;
    });
  });
}

try {
  const problems = findProblems();
  for (const problem of problems) console.error(problem);
  process.exitCode = problems.length === 0 ? 0 : 1;
} catch (error) {
  console.error(
    `failed to look up Node's security releases: ${error instanceof Error ? error.message : error}`,
  );
  process.exitCode = 1;
}
