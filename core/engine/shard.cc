#include "core/engine/shard.h"

#include "core/shard/shard_impl.h"

namespace starling {

PollResult Shard::poll(Instant now, std::span<const RxPacket> rx, std::span<TxPacket> tx,
                       const Budget& budget) {
  return impl_->poll(now, rx, tx, budget);
}

bool Shard::on_stream(Instant now, const StreamEvent& event) {
  return impl_->on_stream(now, event);
}

bool Shard::accepts_stream_events() const {
  return impl_->accepts_stream_events();
}

bool Shard::owes_response(StreamId stream) const {
  return impl_->owes_response(stream);
}

bool Shard::has_shard_messages() const {
  return impl_->has_shard_messages();
}

MutableBytes Shard::take_idle_memory() {
  return impl_->take_idle_memory();
}

std::span<const StreamOp> Shard::take_stream_ops() {
  return impl_->take_stream_ops();
}

}  // namespace starling
