/* Prints the bytes that a polled node with 1,000 members adds to the process's resident anonymous
   memory (its block and the heap), and the size of its block. Members have 30-byte names.

   resident_memory TAG_BYTES DISABLE_STREAMS    with a TAG_BYTES of 0, members share a short tag */
#include <starling/starling.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>

enum { members = 1000, buffers = 8, buffer_bytes = 2048 };

static long anonymous_bytes(void) {
  char line[200];
  long kilobytes = -1;
  FILE* file = fopen("/proc/self/smaps_rollup", "r");
  if (file == NULL) exit(1);
  while (fgets(line, sizeof line, file) != NULL) sscanf(line, "Anonymous: %ld", &kilobytes);
  fclose(file);
  return kilobytes * 1024;
}

/* Writes memberlist's alive message. The octal escapes are msgpack headers. */
static size_t alive(char* out, int number, uint8_t tag_bytes) {
  const int width = tag_bytes > 0 ? tag_bytes : 4;
  return (size_t)sprintf(
      out,
      "\4\206\244Addr\244\12\1%c%c\253Incarnation\1\244Meta\331%c\377\201\242id"
      "\331%c%0*d\244Node\276back-end-%021d\244Port\315\37\12\243Vsn\246\1\5\2\2\5\5",
      number >> 8, number & 255, width + 7, width, width, tag_bytes > 0 ? number : 0, number);
}

int main(int argc, char** argv) {
  if (argc != 3) return 2;
  prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0); /* the README's figures are for small pages */
  static char space[buffers][buffer_bytes], packet[1000];
  starling_tx tx[buffers];
  for (int i = 0; i < buffers; ++i) {
    tx[i] = (starling_tx){.buffer = memset(space[i], 1, buffer_bytes), .capacity = buffer_bytes};
  }
  starling_config* config = starling_config_new();
  starling_config_set(config, "node_name", "one");
  starling_config_set(config, "advertise", "10.0.0.1");
  starling_config_set(config, "disable_streams", argv[2]);
  const long before = anonymous_bytes();
  starling_node* node;
  if (starling_create(config, NULL, 0, 0, &node) < 0) return 1;
  int joined = 0;
  for (int i = 1; i < members; ++i) {
    starling_rx rx = {.bytes = packet, .length = alive(packet, i, (uint8_t)atoi(argv[1]))};
    starling_address_parse("10.0.0.2:7946", &rx.from);
    starling_poll_result result;
    do {
      if (starling_poll(node, 0, i * UINT64_C(10000000), &rx, 1, tx, buffers, &result) < 0)
        return 1;
      starling_stream_op op;
      while (starling_next_stream_op(node, &op) == 1) continue;
    } while (result.rx_consumed == 0);
    starling_event event = {.size = sizeof event};
    while (starling_next_event(node, &event, 0) == 1) joined += event.kind == STARLING_MEMBER_JOIN;
  }
  printf("%ld %zu\n", anonymous_bytes() - before, starling_footprint(config));
  return joined == members ? 0 : 1;
}
