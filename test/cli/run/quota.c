// Preloaded, it fails each write below $XDG_STATE_HOME as a used-up disk quota does. A real quota needs root.

#define _GNU_SOURCE
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static int is_refused(int fd) {
  char link[64], path[4096] = "";
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  if (readlink(link, path, sizeof path - 1) < 0 || !strstr(path, getenv("XDG_STATE_HOME"))) return 0;
  errno = EDQUOT;
  return 1;
}

ssize_t write(int fd, const void *bytes, size_t count) {
  return is_refused(fd) ? -1 : syscall(SYS_write, fd, bytes, count);
}

ssize_t pwrite64(int fd, const void *bytes, size_t count, off64_t at) {
  return is_refused(fd) ? -1 : syscall(SYS_pwrite64, fd, bytes, count, at);
}
