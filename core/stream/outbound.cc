#include "core/stream/outbound.h"

namespace starling {

void OutboundStream::begin(BlockQueue& message, const Options& options) {
  options_ = options;
  input_.splice(message);
  encoder_.reset();
  const bool compresses = policy_->compress && input_.size() <= options.compress_bytes_max;
  stage_ = compresses ? Stage::compress : Stage::header;
}

void OutboundStream::clear() {
  input_.clear();
  compressed_.clear();
}

bool OutboundStream::step(BlockQueue& out) {
  if (stage_ == Stage::compress) {
    compress();
    return false;
  }
  if (stage_ == Stage::header) write_header(out);
  const MutableBytes piece = input_.front();
  if (encrypts()) cipher_->update(piece);
  out.push(piece);
  input_.pop(piece.size());
  if (input_.empty() && encrypts()) out.push(cipher_->end_seal());
  CHECK(!input_.overflowed() && !out.overflowed());
  return input_.empty();
}

void OutboundStream::compress() {
  std::array<std::byte, 4'096> buffer;
  const Bytes piece = input_.front(buffer.size());
  const LzwEncoder::Step done = encoder_.encode(piece, buffer, piece.size() == input_.size());
  input_.pop(done.consumed);
  compressed_.push(Bytes(buffer).first(done.produced));
  if (!done.done) return;
  Writer header(buffer);
  encode_compressed_header(compressed_.size(), header);
  input_.push(header.written());
  input_.splice(compressed_);
  stage_ = Stage::header;
}

void OutboundStream::write_header(BlockQueue& out) {
  stage_ = Stage::body;
  std::array<std::byte, 2 + label_bytes_max> buffer;
  Writer label(buffer);
  if (options_.with_label) encode_label(policy_->label.label, label);
  out.push(label.written());
  if (!encrypts()) return;

  const Sealing& sealing = options_.sealing;
  if (sealing.kind == EnvelopeKind::contact)
    input_.push(contact_trailer(sealing.nonce, sealing.subkey.time));
  const unsigned version = sealing.kind == EnvelopeKind::timed ? 1 : policy_->encryption_version;
  const std::size_t sealed_bytes = Cipher::sealed_size(version, input_.size());
  const std::size_t padding = sealed_bytes - encrypt_overhead_v1 - input_.size();
  buffer.fill(static_cast<std::byte>(padding));  // PKCS#7
  input_.push(Bytes(buffer).first(padding));
  const FrameHeader header(static_cast<std::uint32_t>(sealed_bytes), policy_->label.label);
  out.push(header.bytes());
  out.push(cipher_->begin_seal(version, sealing, header.associated()));
}

}  // namespace starling
