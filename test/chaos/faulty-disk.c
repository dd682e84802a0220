/*
 * Makes the disk of a process slow or read-only. It is loaded with LD_PRELOAD by faulty-disk.ts. The first byte of the
 * file that FAULTY_DISK names selects the fault: 's' delays every sync, and 'r' fails every write to a file.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#define SLOW_MICROSECONDS 300000

static const volatile char *fault = "-";

__attribute__((constructor)) static void map_control_file(void) {
  int fd = open(getenv("FAULTY_DISK"), O_RDONLY);
  fault = mmap(NULL, 1, PROT_READ, MAP_SHARED, fd, 0);
  close(fd);
}

static int is_refused(int fd, int is_sync) {
  struct stat file;
  if (*fault == '-' || fstat(fd, &file) != 0 || !S_ISREG(file.st_mode)) return 0;
  if (*fault == 'r') return errno = EROFS;
  if (is_sync || (fcntl(fd, F_GETFL) & O_DSYNC)) usleep(SLOW_MICROSECONDS);
  return 0;
}

#define WRAP(type, name, is_sync, parameters, ...)    \
  type name parameters {                              \
    static type(*real) parameters;                    \
    if (real == NULL) real = dlsym(RTLD_NEXT, #name); \
    return is_refused(fd, is_sync) ? -1 : real(__VA_ARGS__); \
  }

WRAP(int, fsync, 1, (int fd), fd)
WRAP(int, fdatasync, 1, (int fd), fd)
WRAP(ssize_t, write, 0, (int fd, const void *bytes, size_t size), fd, bytes, size)
WRAP(ssize_t, writev, 0, (int fd, const struct iovec *parts, int count), fd, parts, count)
WRAP(ssize_t, pwrite64, 0, (int fd, const void *bytes, size_t size, off64_t at), fd, bytes, size, at)
WRAP(ssize_t, pwritev64, 0, (int fd, const struct iovec *parts, int count, off64_t at), fd, parts, count, at)
