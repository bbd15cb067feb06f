#include "node/member/policy/signed_command.h"

#include "node/member/policy/verifier.h"

namespace starling::member {
namespace {

// No UTF-8 text or msgpack value starts with 0xc1.
constexpr std::string_view signed_magic = "\xc1SG1";

void append_big_endian(std::uint64_t value, auto& out) {
  for (int shift = 56; shift >= 0; shift -= 8) out += static_cast<char>(value >> shift);
}

std::uint64_t big_endian_at(std::string_view bytes, std::size_t offset) {
  std::uint64_t value = 0;
  for (const char c : bytes.substr(offset, 8)) value = value << 8 | static_cast<unsigned char>(c);
  return value;
}

void append_validity(const CommandValidity& validity, auto& out) {
  for (const std::uint64_t field : {validity.issued_us, validity.expires_us, validity.id}) {
    append_big_endian(field, out);
  }
}

ShortText header_of(const Ed25519Key& key, std::string_view domain, const CommandParts& command,
                    const CommandValidity& validity) {
  ShortText out;
  out += signed_magic;
  out += as_text(Bytes(key.public_key()).first(SignedPayload::key_id_bytes));
  append_validity(validity, out);
  out += as_text(key.sign(as_bytes(signed_message(domain, command, validity))));
  return out;
}

}  // namespace

PayloadText signed_message(std::string_view domain, const CommandParts& command,
                           const CommandValidity& validity) {
  PayloadText message;
  message += "starling signed command 1";
  message += static_cast<char>(command.kind);
  append_validity(validity, message);
  for (const std::string_view part : {domain, command.name, command.filters}) {
    append_big_endian(part.size(), message);
    message += part;
  }
  const Bytes payload = as_bytes(command.payload);
  append_big_endian(payload.size(), message);
  if (needs_digest(payload) && !command.unhashed) {
    message += as_text(command.digest ? *command.digest : PayloadHasher().add(payload).finish());
  } else {
    message += command.payload;
  }
  return message;
}

Bytes signed_part(Bytes payload) {
  const std::optional<SignedPayload> header = decode_signed_payload(as_text(payload));
  return header ? as_bytes(header->payload) : Bytes();
}

std::string sign_command(const Ed25519Key& key, std::string_view domain,
                         const CommandParts& command, const CommandValidity& validity) {
  std::string out(header_of(key, domain, command, validity));
  out += command.payload;
  return out;
}

std::optional<SignedPayload> decode_signed_payload(std::string_view bytes) {
  if (bytes.size() < SignedPayload::header_bytes || !bytes.starts_with(signed_magic)) {
    return std::nullopt;
  }
  return SignedPayload{.key_id = bytes.substr(4, SignedPayload::key_id_bytes),
                       .validity = {.issued_us = big_endian_at(bytes, 8),
                                    .expires_us = big_endian_at(bytes, 16),
                                    .id = big_endian_at(bytes, 24)},
                       .signature = bytes.substr(32, sizeof(Ed25519Key::Signature)),
                       .payload = bytes.substr(SignedPayload::header_bytes)};
}

ShortText ordered_attributes(std::uint8_t order, std::string_view client_id,
                             std::string_view name) {
  ShortText out;
  out += static_cast<char>(order);
  append_big_endian(client_id.size(), out);
  (out += client_id) += name;
  return out;
}

std::string kv_value_hash(std::string_view value) {
  return std::string(as_text(PayloadHasher().add(as_bytes(value)).finish()));
}

std::string CommandSigner::sign(const CommandParts& command) const {
  return sign_command(key, domain, command, {now_us, now_us + lifetime_us, id});
}

ShortText CommandSigner::header(const CommandParts& command) const {
  return header_of(key, domain, command, {now_us, now_us + lifetime_us, id});
}

std::string CommandSigner::sign_kv(const CommandParts& command, KvTimes times) const {
  const bool is_ahead =
      times.replaced_us >= now_us && times.replaced_us - now_us < Verifier::skew_us_max;
  const std::uint64_t issued_us = is_ahead ? times.replaced_us + 1 : now_us;
  return sign_command(key, domain, {command.kind, command.name, {}, kv_value_hash(command.payload)},
                      {issued_us, times.ttl_us == 0 ? 0 : now_us + times.ttl_us, id})
      .append(command.payload);
}

}  // namespace starling::member
