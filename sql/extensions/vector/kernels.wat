;; The inner loops of vector distances. `npm run data` assembles this file into data/vector-kernels.json.
;;
;; Stored index keys depend on these results, so they must be the same on every machine. Do not use relaxed SIMD.
;; Parameters are byte addresses, and every length is a positive multiple of the loop's step.
(module
  (memory (export "memory") 32 32)

  (func $floatTotal (param $sum v128) (result f32)
    (f32x4.extract_lane 0 (local.get $sum))
    (f32.add (f32x4.extract_lane 1 (local.get $sum)))
    (f32.add (f32x4.extract_lane 2 (local.get $sum)))
    (f32.add (f32x4.extract_lane 3 (local.get $sum))))

  (func $integerTotal (param $sum v128) (result i32)
    (i32x4.extract_lane 0 (local.get $sum))
    (i32.add (i32x4.extract_lane 1 (local.get $sum)))
    (i32.add (i32x4.extract_lane 2 (local.get $sum)))
    (i32.add (i32x4.extract_lane 3 (local.get $sum))))

  ;; The inner product of two arrays of f32.
  (func (export "product") (param $a i32) (param $b i32) (param $bytes i32) (result f32)
    (local $at i32) (local $x v128) (local $y v128) (local $sum v128)
    (loop $lanes
      (local.set $x (v128.load (i32.add (local.get $a) (local.get $at))))
      (local.set $y (v128.load (i32.add (local.get $b) (local.get $at))))
      (local.set $x (f32x4.mul (local.get $x) (local.get $y)))
      (local.set $sum (f32x4.add (local.get $sum) (local.get $x)))
      (br_if $lanes (i32.lt_u (local.tee $at (i32.add (local.get $at) (i32.const 16))) (local.get $bytes))))
    (call $floatTotal (local.get $sum)))

  ;; The sum of the squared differences.
  (func (export "squares") (param $a i32) (param $b i32) (param $bytes i32) (result f32)
    (local $at i32) (local $x v128) (local $y v128) (local $sum v128)
    (loop $lanes
      (local.set $x (v128.load (i32.add (local.get $a) (local.get $at))))
      (local.set $y (v128.load (i32.add (local.get $b) (local.get $at))))
      (local.set $x (f32x4.sub (local.get $x) (local.get $y)))
      (local.set $x (f32x4.mul (local.get $x) (local.get $x)))
      (local.set $sum (f32x4.add (local.get $sum) (local.get $x)))
      (br_if $lanes (i32.lt_u (local.tee $at (i32.add (local.get $at) (i32.const 16))) (local.get $bytes))))
    (call $floatTotal (local.get $sum)))

  ;; The sum of the absolute differences.
  (func (export "differences") (param $a i32) (param $b i32) (param $bytes i32) (result f32)
    (local $at i32) (local $x v128) (local $y v128) (local $sum v128)
    (loop $lanes
      (local.set $x (v128.load (i32.add (local.get $a) (local.get $at))))
      (local.set $y (v128.load (i32.add (local.get $b) (local.get $at))))
      (local.set $x (f32x4.abs (f32x4.sub (local.get $x) (local.get $y))))
      (local.set $sum (f32x4.add (local.get $sum) (local.get $x)))
      (br_if $lanes (i32.lt_u (local.tee $at (i32.add (local.get $at) (i32.const 16))) (local.get $bytes))))
    (call $floatTotal (local.get $sum)))

  ;; Multiplies `count` rows of `width` i8 by an array of i16, and stores each inner product as an i32.
  (func (export "byteProducts")
    (param $words i32) (param $rows i32) (param $width i32) (param $count i32) (param $out i32)
    (local $at i32) (local $end i32) (local $sum v128)
    (loop $row
      (local.set $sum (v128.const i32x4 0 0 0 0))
      (local.set $at (local.get $words))
      (local.set $end (i32.add (local.get $rows) (local.get $width)))
      (loop $lanes
        (local.get $sum)
        (i32x4.add (i32x4.dot_i16x8_s
          (v128.load8x8_s offset=0 (local.get $rows)) (v128.load offset=0 (local.get $at))))
        (i32x4.add (i32x4.dot_i16x8_s
          (v128.load8x8_s offset=8 (local.get $rows)) (v128.load offset=16 (local.get $at))))
        (i32x4.add (i32x4.dot_i16x8_s
          (v128.load8x8_s offset=16 (local.get $rows)) (v128.load offset=32 (local.get $at))))
        (i32x4.add (i32x4.dot_i16x8_s
          (v128.load8x8_s offset=24 (local.get $rows)) (v128.load offset=48 (local.get $at))))
        (local.set $sum)
        (local.set $at (i32.add (local.get $at) (i32.const 64)))
        (br_if $lanes (i32.lt_u (local.tee $rows (i32.add (local.get $rows) (i32.const 32))) (local.get $end))))
      (i32.store (local.get $out) (call $integerTotal (local.get $sum)))
      (local.set $out (i32.add (local.get $out) (i32.const 4)))
      (br_if $row (local.tee $count (i32.sub (local.get $count) (i32.const 1))))))

  ;; The inner product of an array of i16 and unsigned 4-bit codes. A block of 16 bytes has 32 codes: code `8 * k + j`
  ;; is nibble `k` of its 16-bit lane `j`.
  (func (export "nibbleProduct") (param $words i32) (param $codes i32) (param $end i32) (result i32)
    (local $x v128) (local $mask v128) (local $sum v128)
    (local.set $mask (i16x8.splat (i32.const 15)))
    (loop $block
      (local.set $x (v128.load (local.get $codes)))
      (local.get $sum)
      (i32x4.add (i32x4.dot_i16x8_s (v128.load offset=0 (local.get $words))
        (v128.and (i16x8.shr_u (local.get $x) (i32.const 0)) (local.get $mask))))
      (i32x4.add (i32x4.dot_i16x8_s (v128.load offset=16 (local.get $words))
        (v128.and (i16x8.shr_u (local.get $x) (i32.const 4)) (local.get $mask))))
      (i32x4.add (i32x4.dot_i16x8_s (v128.load offset=32 (local.get $words))
        (v128.and (i16x8.shr_u (local.get $x) (i32.const 8)) (local.get $mask))))
      (i32x4.add (i32x4.dot_i16x8_s (v128.load offset=48 (local.get $words))
        (v128.and (i16x8.shr_u (local.get $x) (i32.const 12)) (local.get $mask))))
      (local.set $sum)
      (local.set $words (i32.add (local.get $words) (i32.const 64)))
      (br_if $block (i32.lt_u (local.tee $codes (i32.add (local.get $codes) (i32.const 16))) (local.get $end))))
    (call $integerTotal (local.get $sum))))
