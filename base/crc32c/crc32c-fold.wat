;; Shortens a message without changing its CRC-32C. `npm run data` assembles this file into data/crc32c-fold.json.
;;
;; x^209 + x^144 + x^54 + x^39 + x^14 + 1 is a multiple of the CRC's polynomial, and so is its eighth power. A byte can
;; therefore be replaced by XORing it into the bytes 65, 155, 170, 195 and 209 places after it. That needs no tables,
;; and handles 16 bytes at a time. The method is from Sam Russell, "Chorba: A novel CRC32 implementation" (2024).
(module
  (memory (export "memory") 2 2)

  ;; XORs into each byte of [to, to + size) the five bytes that precede its counterpart in [from, from + size).
  (func $spread (param $from i32) (param $to i32) (param $size i32)
    (local $end i32)
    (local.set $end (i32.add (local.get $to) (local.get $size)))
    (local.set $from (i32.sub (local.get $from) (i32.const 209)))
    (loop $lanes
      (local.get $to)
      (v128.load (local.get $to))
      (v128.xor (v128.load (local.get $from)))
      (v128.xor (v128.load offset=14 (local.get $from)))
      (v128.xor (v128.load offset=39 (local.get $from)))
      (v128.xor (v128.load offset=54 (local.get $from)))
      (v128.xor (v128.load offset=144 (local.get $from)))
      (v128.store)
      (local.set $from (i32.add (local.get $from) (i32.const 16)))
      (br_if $lanes (i32.lt_u (local.tee $to (i32.add (local.get $to) (i32.const 16))) (local.get $end)))))

  ;; Replaces the first `size` bytes of the message at `at`, and writes the 209 to 224 bytes that remain to address 0.
  ;; `size` must be a positive multiple of 16, and 209 zeros must precede the message.
  (func (export "fold") (param $at i32) (param $size i32)
    (local $rest i32)
    (local.set $rest (i32.add (local.get $at) (local.get $size)))
    (call $spread (local.get $at) (local.get $at) (local.get $size))
    ;; The remaining bytes receive XORs, but pass none on.
    (memory.copy (i32.const 0) (local.get $rest) (i32.const 224))
    (memory.fill (local.get $rest) (i32.const 0) (i32.const 224))
    (call $spread (local.get $rest) (i32.const 0) (i32.const 224))))
