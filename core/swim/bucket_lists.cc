#include "core/swim/bucket_lists.h"

namespace starling {

void BucketLists::insert(Bucket bucket, Slot slot) {
  std::uint32_t& first = first_.edit(to_number(bucket));
  const std::uint32_t row = to_number(slot) + 1;
  if (first != 0) links_[first - 1].previous = row;
  links_[row - 1] = {.next = first, .previous = 0};
  first = row;
}

void BucketLists::erase(Bucket bucket, Slot slot) {
  const Links links = links_[index_of(slot)];
  if (links.next != 0) links_[links.next - 1].previous = links.previous;
  if (links.previous != 0) {
    links_[links.previous - 1].next = links.next;
  } else {
    DCHECK(first_.get(to_number(bucket)) == to_number(slot) + 1);
    first_.edit(to_number(bucket)) = links.next;
  }
}

}  // namespace starling
